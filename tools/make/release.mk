# The steps of `make release`, and the recording of a release's compatibility fixtures.

.PHONY: executables start-release package record

# The architectures that `make release` builds for.
ARCHITECTURES := arm64 x86_64

RELEASE = PATH="$(INSTALLED)/release/bin:$(INSTALLED)/bin:$$PATH" python tools/stack/release.py $(ARCHITECTURES)

# A separate target, so that the SBOM tool can compile while the AWS SDK occupies a single CPU.
executables:
	@MAKEFLAGS= $(RELEASE) --only-compile

start-release: ## Smoke-tests the binary in dist/ for this machine's architecture
	@tools/stack/start-release

# The target's name in version 0.1.
package: ARCHITECTURES := $(or $(ARCHITECTURE),$(ARCHITECTURES))
package: release

# `make record` captures the state that a version leaves in an account, and the inputs that it accepts.
# To record another version, set BINARIES and SOURCE to its binary and source directories.
BINARIES := $(abspath $(TARGET))/debug
SOURCE := .
# Earlier versions have this script in infra/.
PLAIN_OF_SOURCE = $(or $(wildcard $(SOURCE)/tools/stack/plain.py),$(SOURCE)/infra/stack/plain.py)
SOURCE_CASES = $(abspath $(TARGET))/source-cases.jsonl

record: check-tools local-aws stack-tools build-program $(KUBERNETES)/kube-apiserver ## Records compatibility fixtures for what is new in VERSION=X.Y
	@test ! -e tests/released/$(VERSION) || { echo "Name a VERSION that has no folder in tests/released. To record it again, delete its folder."; exit 1; }
	$(STACK_PYTHON) tools/stack/accepted.py $(SOURCE) > $(SOURCE_CASES)
	$(STACK_PYTHON) $(PLAIN_OF_SOURCE) | $(STACK_PYTHON) tools/stack/lasting.py >> $(SOURCE_CASES)
	RECORD=$(VERSION) SOURCE_CASES=$(SOURCE_CASES) BINARIES=$(BINARIES) $(WITH_KUBERNETES) $(CARGO_TEST) --test scenarios -- --ignored released::record
