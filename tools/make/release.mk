# The steps of `make release`, and the recording of a release's compatibility fixtures.

.PHONY: executables start-release record

# The architectures that `make release` builds for.
ARCHITECTURES := arm64 x86_64

RELEASE = PATH="$(INSTALLED)/release/bin:$(INSTALLED)/bin:$$PATH" python tools/stack/release.py $(ARCHITECTURES)

# A separate target, so that the SBOM tool can compile while the AWS SDK occupies a single CPU.
executables:
	@MAKEFLAGS= $(RELEASE) --only-compile

start-release: ## Smoke-tests the binary in dist/ for this machine's architecture
	@tools/stack/start-release

# `make record` captures the state that this version leaves in an account, and the resources of its stack.
SOURCE_CASES = $(abspath $(TARGET))/source-cases.jsonl

record: check-tools local-aws stack-tools build-program $(KUBERNETES)/kube-apiserver ## Records compatibility fixtures for what is new in VERSION=X.Y
	@test ! -e tests/released/$(VERSION) || { echo "Name a VERSION that has no folder in tests/released. To record it again, delete its folder."; exit 1; }
	$(STACK_PYTHON) tools/stack/accepted.py > $(SOURCE_CASES)
	$(STACK_PYTHON) tools/stack/plain.py | $(STACK_PYTHON) tools/stack/lasting.py >> $(SOURCE_CASES)
	RECORD=$(VERSION) SOURCE_CASES=$(SOURCE_CASES) $(WITH_KUBERNETES) $(CARGO_TEST) --test scenarios -- --ignored released::record
