# The steps of `make release`, and the record of a released version.

.PHONY: executables start-release package record

# The processors for which `make release` builds.
ARCHITECTURES := arm64 x86_64

RELEASE = PATH="$(INSTALLED)/release/bin:$(INSTALLED)/bin:$$PATH" python tools/stack/release.py $(ARCHITECTURES)

# While the whole program is optimised, on one processor, the other one compiles the tool that lists its components.
executables:
	@MAKEFLAGS= $(RELEASE) --only-compile

start-release: ## Starts the program in dist/ that is built for this processor
	@tools/stack/start-release

# Version 0.1 called it so.
package: ARCHITECTURES := $(or $(ARCHITECTURE),$(ARCHITECTURES))
package: release

# A record has what a version leaves in an account, and what it accepts.
# BINARIES and SOURCE are the folders of the program and of the source, for another version.
BINARIES := $(abspath $(TARGET))/debug
SOURCE := .
# Earlier versions have this script in infra/.
PLAIN_OF_SOURCE = $(or $(wildcard $(SOURCE)/tools/stack/plain.py),$(SOURCE)/infra/stack/plain.py)
SOURCE_CASES = $(abspath $(TARGET))/source-cases.jsonl

record: check-tools local-aws stack-tools build-demo $(KUBERNETES)/kube-apiserver ## Records what is new in VERSION=0.8, for the tests of later versions
	@test ! -e tests/released/$(VERSION) || { echo "Name a VERSION that has no folder in tests/released. To record it again, delete its folder."; exit 1; }
	$(STACK_PYTHON) tools/stack/accepted.py $(SOURCE) > $(SOURCE_CASES)
	$(STACK_PYTHON) $(PLAIN_OF_SOURCE) | $(STACK_PYTHON) tools/stack/lasting.py >> $(SOURCE_CASES)
	RECORD=$(VERSION) SOURCE_CASES=$(SOURCE_CASES) BINARIES=$(BINARIES) $(WITH_KUBERNETES) $(LINTED) cargo test --workspace --locked --test scenarios -- --ignored released::record
