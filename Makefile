# The targets for every day. `make` alone lists them. The others, and the steps of these, are in tools/make.

.DEFAULT_GOAL := help
.PHONY: help help-tools demo tour quick test test-long fmt tables release audit check-tools check-build-tools

# The order matters: each file uses variables of those before it.
include tools/make/cargo.mk
include tools/make/install.mk
include tools/make/old-etcds.mk
include tools/make/tests.mk
include tools/make/checks.mk
include tools/make/stack.mk
include tools/make/release.mk
include tools/make/benchmarks.mk
include tools/make/fixtures.mk

demo: check-build-tools ## The functions back up, recover and restore, on a local AWS
	@echo "Building it (the first time the AWS SDK too, which takes minutes) ..."
	@$(TOGETHER) local-aws build-demo
	@$(TARGET)/debug/demo

# The docs of earlier versions name it.
tour: demo

# The crates without the AWS SDK, compiled once and linted on the way. `make test` also lints and runs the tests that read
# whole volumes, and tries more random inputs.
# TESTS=retention runs only the tests that have this in their names.
QUICK := --package etcd-backup-contract --package etcd-backup-core --package etcd-backup-etcd --package etcd-backup-kubernetes

quick: check-build-tools ## While you work: lints and unit tests without the AWS SDK
	cargo fmt --all --check
	$(LINTED) LIVES=2 PROPTEST_CASES=16 cargo test $(QUICK) --lib --locked -- $(LONG:%=--skip %) $(TESTS)

test: check-tools ## Before a pull request: lints, docs and nearly all tests
	@$(TOGETHER) build-tests check-without-cargo
	@$(TOGETHER) scenarios unit-tests

test-long: check-tools build-tests lint-tools ## The slow tests that make test leaves out
	@$(TOGETHER) long-scenarios long-checks

fmt: ## Formats the code
	cargo fmt --all

# Run this after a change of an event, a response, a variable or a parameter.
tables: stack-tools ## Writes the schemas and the tables in docs/reference
	WRITE=1 cargo test --package etcd-backup-contract --lib --locked -- documents
	cd tools/docs && WRITE=1 $(STACK_PYTHON) -m unittest test_parameters

# ARCHITECTURES=arm64 takes half the time.
release: check-build-tools $(INSTALLED)/release/.ready ## Builds dist/, from which a stack is deployed
	@$(TOGETHER) ARCHITECTURES="$(ARCHITECTURES)" executables $(INSTALLED)/bin/cargo-cyclonedx
	@$(RELEASE)

audit: check-build-tools $(INSTALLED)/bin/cargo-deny $(INSTALLED)/bin/cargo-machete ## Checks licences, advisories and unused dependencies
	@tools/audit $(INSTALLED)/bin

check-tools: ## Says what this machine lacks for make demo and make test
	@tools/check-tools test

check-build-tools:
	@tools/check-tools build

# Lists the targets in these files that have a description.
list = @awk -F ':.*\#\# ' '/^[a-z-]+:.*\#\# / { printf "make %-16s %s\n", $$1, $$2 }' $(1)

help:
	$(call list,Makefile)

help-tools: ## The others: more tests, checks, benchmarks, fixtures
	$(call list,$(filter %.mk,$(MAKEFILE_LIST)))
