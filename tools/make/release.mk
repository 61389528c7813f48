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

record: check-tools local-aws stack-tools build-demo $(KUBERNETES)/kube-apiserver ## Records VERSION=0.6, for the tests of later versions
	RECORD=$(CURDIR)/tests/released/$(VERSION) BINARIES=$(BINARIES) $(WITH_KUBERNETES) $(LINTED) cargo test --workspace --locked --test scenarios -- --ignored released::record
	$(STACK_PYTHON) tools/stack/accepted.py $(SOURCE) > tests/released/$(VERSION)/accepted.json
	$(STACK_PYTHON) $(PLAIN_OF_SOURCE) | $(STACK_PYTHON) tools/stack/lasting.py > tests/released/$(VERSION)/lasting.json
