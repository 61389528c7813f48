# Common targets. Run `make` to list them. Other targets and the individual steps are in tools/make.

.DEFAULT_GOAL := help
.PHONY: help help-tools demo quick test test-long fmt simulation tables release audit check-tools check-build-tools

# Order matters: each file uses variables from earlier ones.
include tools/make/cargo.mk
include tools/make/install.mk
include tools/make/old-etcds.mk
include tools/make/tests.mk
include tools/make/checks.mk
include tools/make/stack.mk
include tools/make/release.mk
include tools/make/benchmarks.mk
include tools/make/fixtures.mk

demo: check-build-tools ## Runs backups, pruning, a restore, the optional recoveries and a failover on simulated AWS
	@echo "Building the demo. The first build also compiles the AWS SDK, which takes several minutes."
	@$(TOGETHER) local-aws build-demo
	@$(TARGET)/debug/demo

# Compiles and lints, in one pass, the crates that do not need the AWS SDK. `make test` also lints and runs the tests
# that read whole volumes, and tries more random inputs.
# TESTS=retention runs only the tests whose names contain that string.
QUICK := --package etcd-backup-contract --package etcd-backup-core --package etcd-backup-etcd --package etcd-backup-kubernetes

quick: check-build-tools ## Runs the lints and unit tests that do not need the AWS SDK
	cargo fmt --all --check
	$(DENY_WARNINGS) $(CARGO) test $(QUICK) --lib --locked --no-run
	@$(call check_selection,$(CARGO) test $(QUICK) --lib --locked)
	PROPTEST_CASES=16 $(CARGO) test $(QUICK) --lib --locked -- $(SELECTION)

test: check-tools ## Runs the lints, docs checks and most tests. Use it before a pull request
	@$(TOGETHER) build-tests $(CHECKS)
	@$(call check_selection,$(CARGO_TEST) --test scenarios --lib $(VOLUME_TESTS))
	@$(TOGETHER) run-scenarios unit-tests check-filters
	@$(MAKE) --no-print-directory report-skipped

test-long: check-tools check-clock build-tests lint-tools check-template ## Runs the slow tests that make test skips
	@$(TOGETHER) long-scenarios long-checks

fmt: ## Formats the code
	cargo fmt --all

simulation: ## Checks the guarantees about data in many more histories than `test` does
	HISTORY_DEPTH=3 HISTORIES=300 cargo test --profile simulation --locked --package etcd-backup-core --lib -- --nocapture life::histories

# Run after changing an event, a response, a variable or a parameter.
tables: stack-tools ## Generates the schemas and the tables in docs/reference
	WRITE=1 cargo test --package etcd-backup-contract --lib --locked -- documents
	cd tools/docs && WRITE=1 $(STACK_PYTHON) -m unittest test_parameters

# ARCHITECTURES=arm64 takes half the time.
release: check-build-tools $(INSTALLED)/release/.ready ## Builds the deployable artifacts in dist/
	@$(TOGETHER) ARCHITECTURES="$(ARCHITECTURES)" executables $(INSTALLED)/bin/cargo-cyclonedx
	@$(RELEASE)

audit: check-build-tools $(INSTALLED)/bin/cargo-deny $(INSTALLED)/bin/cargo-machete ## Checks licenses, advisories and unused dependencies
	@tools/audit $(INSTALLED)/bin

check-tools: ## Checks the prerequisites for make demo and make test
	@tools/check-tools test

check-build-tools:
	@tools/check-tools build

# Lists the documented targets of the given files.
list = @awk -F ':.*\#\# ' '/^[a-z-]+:.*\#\# / { printf "make %-19s %s\n", $$1, $$2 }' $(1)

help:
	$(call list,Makefile)

help-tools: ## Lists the other targets: tests, checks, benchmarks, fixtures
	$(call list,$(filter %.mk,$(MAKEFILE_LIST)))
