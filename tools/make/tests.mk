# The steps of `make test`, and the tests that need more than the local AWS or more time.

.PHONY: build-tests scenarios unit-tests long-scenarios long-checks test-etcd test-kubernetes test-console dashboard soak

# Most scenarios wait, for a function or for the local AWS.
TEST_THREADS := 8

# The tests that take longest: a function that dies at each of its calls, a million objects, days of notifications, and
# the search through raft's elections. Of the random inputs, `make test` tries a quarter, and of the random sequences only
# those that once broke a promise, and a few more. Those of `verify` must not compete with other scenarios, because its
# deadlines decide what it reads.
ELECTIONS := model::raft::tests::model
LONG := dies_at in_any_weather among_a_million one_point_of_each_period verify_model $(ELECTIONS)

# The same random inputs each time, so that a change fails only for what it does. `make quick` and `make soak` try others.
test long-scenarios long-checks: export PROPTEST_RNG_SEED = 1

MOST_TESTS = $(LINTED) MODEL_CASES=6 PROPTEST_CASES=64 MAKEFLAGS= nice -n $(1) cargo test --workspace --locked $(2) -- $(LONG:%=--skip %) $(TESTS)

scenarios: local-aws build-program ## The scenarios of make test; TESTS=backup::prune runs only these
	@RUST_TEST_THREADS=$(TEST_THREADS) $(call MOST_TESTS,0,--test scenarios)

# They run while the scenarios wait, and print their results at the end.
unit-tests:
	@$(call MOST_TESTS,19,--lib --test volumes --test memory --test etcds) > $(TARGET)/unit-tests.log 2>&1; ended=$$?; cat $(TARGET)/unit-tests.log; exit $$ended

# Functions that die at each call, and more random sequences. The last line lints the tools.
long-scenarios: local-aws build-program
	$(LINTED) MAKEFLAGS= RUST_TEST_THREADS=$(TEST_THREADS) cargo test --workspace --locked --test scenarios -- dies_at in_any_weather hostile::
	$(LINTED) MAKEFLAGS= RUST_TEST_THREADS=1 cargo test --workspace --locked --test scenarios -- model::the_promises
	$(LINTED) MAKEFLAGS= cargo build --workspace --locked --bins

# More random inputs, raft's elections, and the links in comments. These only compute, so they get the time in which other
# tests wait. rustdoc has its own output folder, because cargo would lock those tests out of theirs for minutes.
long-checks:
	$(LINTED) MAKEFLAGS= nice -n 19 cargo test --quiet --workspace --locked --test volumes --test memory -- among_a_million hostile::
	$(LINTED) MAKEFLAGS= LIVES=60 nice -n 19 cargo test --quiet --workspace --locked --lib
	RUSTDOCFLAGS=-Dwarnings MAKEFLAGS= nice -n 19 cargo doc --quiet --workspace --locked --lib --no-deps --document-private-items \
		--target-dir $(TARGET)/comments

build-tests:
	cargo fmt --all --check
	@$(LINTED) MAKEFLAGS= cargo test --workspace --locked --no-run
	@$(MAKE) --no-print-directory build-program

# conda-forge has no etcd 3.5, so this is Debian's. ETCD_3_5=/path/to/etcd takes another one, which needs its
# etcdutl beside it.
ETCD_3_5 ?= $(INSTALLED)/fixtures/etcd-3.5/usr/bin/etcd

$(INSTALLED)/fixtures/etcd-3.5/usr/bin/etcd:
	@command -v apt-get >/dev/null || { echo "Name an etcd 3.5: make test-etcd ETCD_3_5=/path/to/etcd"; exit 1; }
	@bash -ec 'tools=$(INSTALLED)/fixtures; source tools/fixtures/tools.sh; etcd trixie 3.5'

WITH_ETCDS = ETCD=$(ETCD) ETCD_3_1=$(ETCD_3_1) ETCD_3_2=$(ETCD_3_2) ETCD_3_3=$(ETCD_3_3) ETCD_3_5=$(ETCD_3_5)

# Needs Linux, e2fsprogs, micromamba or etcd 3.1 to 3.4, and apt-get or etcd 3.5.
test-etcd: check-tools local-aws build-program $(ETCD) $(ETCD_3_1) $(ETCD_3_2) $(ETCD_3_3) $(ETCD_3_5) ## Verdicts, recoveries and replays with real etcds
	$(LINTED) $(WITH_ETCDS) RUST_TEST_THREADS=3 cargo test --workspace --locked --test etcds -- --ignored
	$(LINTED) $(WITH_ETCDS) RUST_TEST_THREADS=3 cargo test --workspace --locked --test scenarios -- --ignored recover::etcds recover::old_etcds recover::real_

# Needs Linux, e2fsprogs, openssl and micromamba.
test-kubernetes: check-tools local-aws build-program $(KUBERNETES)/kube-apiserver $(OLD_KUBERNETES)/kube-apiserver ## undelete against a real control plane and Helm
	$(LINTED) $(WITH_KUBERNETES) RUST_TEST_THREADS=6 cargo test --workspace --locked --test scenarios -- --ignored undelete:: --skip released::record

# Needs Linux, e2fsprogs, and micromamba or etcd. Its pictures are in target/console.
test-console: dashboard ## A recovery of real etcds, and a restore with its undo, in the dashboard, in a browser
	@ETCD=$(ETCD) $(TARGET)/debug/dashboard clicks $(TARGET)/console

dashboard: check-tools local-aws browser build-dashboard $(ETCD)

# A soak reports the promises that backup, restore and verify break.
# Each soak generates new sequences. SEED=7 repeats those of the soak with this seed.
MINUTES := 10
SEED = $(shell date +%s)

soak: check-tools local-aws build-program ## Random sequences with failures of AWS, for MINUTES=10
	MODEL_MINUTES=$(MINUTES) MODEL_SEED=$(SEED) nice cargo test --workspace --locked --test scenarios -- --nocapture model::the_promises
