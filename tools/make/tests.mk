# The steps of `make test`, and the tests that need more than the local AWS or more time.

.PHONY: build-tests scenarios unit-tests long-scenarios long-checks test-etcd test-kubernetes test-console dashboard soak
.PHONY: lint-tools slowest test-released test-terraform test-public-objects

# Scenarios are mostly CPU-bound, and each running scenario needs its own local AWS.
TEST_THREADS := 6

# The slowest tests: a crash at each of a function's calls, a million objects, days of notifications, a month of alarms,
# and the Raft election search. `make test` tries a quarter of the random inputs, and only a few random lifecycle
# simulations and sequences.
ELECTIONS := model::raft::tests::model
LONG := crash_at under_faults among_a_million one_point_per_period verify_model life::month $(ELECTIONS)

# A fixed seed, so that a change cannot fail on an unrelated random input. `make quick` and `make soak` use other seeds.
test long-scenarios long-checks: export PROPTEST_RNG_SEED = 1

MOST_TESTS = $(LINTED) LIVES=3 MODEL_CASES=6 PROPTEST_CASES=64 MAKEFLAGS= cargo test --workspace --locked $(1) -- $(LONG:%=--skip %) $(TESTS)

scenarios: local-aws build-program ## Runs the scenarios of make test; TESTS=backup::prune filters them
	@RUST_TEST_THREADS=$(TEST_THREADS) $(call MOST_TESTS,--test scenarios)

# Unit tests run in parallel with the scenarios, so their output is printed at the end.
unit-tests:
	@$(call MOST_TESTS,--lib --test volumes --test memory --test etcds) > $(TARGET)/unit-tests.log 2>&1; ended=$$?; cat $(TARGET)/unit-tests.log; exit $$ended

# libtest reports durations only with an unstable option. The runner allows that for the tests, and not for the compiler.
TIMED := --config 'target."cfg(unix)".runner = "env RUSTC_BOOTSTRAP=1"'

slowest: check-tools local-aws stack-tools build-tests ## Prints the 30 slowest tests of make test and make test-long
	@$(LINTED) cargo test $(TIMED) --workspace --locked -- -Zunstable-options --report-time $(TESTS) > $(TARGET)/durations.log \
		|| { cat $(TARGET)/durations.log; exit 1; }
	@sed -n 's/^test \(.*\) \.\.\. ok <\(.*\)s>$$/\2 s  \1/p' $(TARGET)/durations.log | sort -rn | sed -n 1,30p

# Crash injection at every call, and more random sequences.
long-scenarios: local-aws build-program
	$(LINTED) MAKEFLAGS= RUST_TEST_THREADS=$(TEST_THREADS) cargo test --workspace --locked --test scenarios -- crash_at under_faults hostile:: model::invariants

# The unit test modules that generate random inputs. `make test` has already run all the others in full.
RANDOM_MODULES = $(shell grep -rl 'proptest!' functions/*/src | sed -E 's,^functions/[^/]+/src/,,; s,(/mod)?\.rs$$,,; s,/,::,g')

# More random inputs, Raft elections, and doc comment links. rustdoc gets its own target directory, because cargo's lock
# would otherwise block the other tests for minutes.
long-checks:
	$(LINTED) MAKEFLAGS= cargo test --quiet --workspace --locked --test volumes --test memory -- among_a_million hostile::
	$(LINTED) MAKEFLAGS= LIVES=30 cargo test --quiet --workspace --locked --lib -- $(LONG) $(RANDOM_MODULES) life::following_
	RUSTDOCFLAGS=-Dwarnings MAKEFLAGS= cargo doc --quiet --workspace --locked --lib --no-deps --document-private-items \
		--target-dir $(TARGET)/comments

# Compiling the benchmarks and the other tools lints them.
lint-tools:
	$(LINTED) MAKEFLAGS= cargo build --workspace --locked --bins

# cargo writes per-crate build times to cargo-timings/ in its target directory.
build-tests:
	cargo fmt --all --check
	@$(LINTED) MAKEFLAGS= cargo test --workspace --locked --no-run --timings
	@$(MAKE) --no-print-directory build-program

# Debian's build, because conda-forge has no etcd 3.5. Override with ETCD_3_5=/path/to/etcd; etcdutl must be next to it.
ETCD_3_5 ?= $(INSTALLED)/fixtures/etcd-3.5/usr/bin/etcd

$(INSTALLED)/fixtures/etcd-3.5/usr/bin/etcd:
	@command -v apt-get >/dev/null || { echo "Name an etcd 3.5: make test-etcd ETCD_3_5=/path/to/etcd"; exit 1; }
	@bash -ec 'tools=$(INSTALLED)/fixtures; source tools/fixtures/tools.sh; etcd trixie 3.5'

WITH_ETCDS = ETCD=$(ETCD) ETCD_3_1=$(ETCD_3_1) ETCD_3_2=$(ETCD_3_2) ETCD_3_3=$(ETCD_3_3) ETCD_3_5=$(ETCD_3_5)

# Needs Linux, e2fsprogs, micromamba or etcd 3.1 to 3.4, and apt-get or etcd 3.5.
test-etcd: check-tools local-aws build-program $(ETCD) $(ETCD_3_1) $(ETCD_3_2) $(ETCD_3_3) $(ETCD_3_5) ## Tests verdicts, recoveries and replays against real etcd
	$(LINTED) $(WITH_ETCDS) RUST_TEST_THREADS=3 cargo test --workspace --locked --test etcds -- --ignored
	$(LINTED) $(WITH_ETCDS) RUST_TEST_THREADS=3 cargo test --workspace --locked --test scenarios -- --ignored recover::etcds recover::old_etcds recover::real_

# Needs Linux, e2fsprogs, openssl and micromamba.
test-kubernetes: check-tools local-aws build-program $(KUBERNETES)/kube-apiserver $(OLD_KUBERNETES)/kube-apiserver ## Tests undelete against a real control plane and Helm
	$(LINTED) $(WITH_KUBERNETES) RUST_TEST_THREADS=6 cargo test --workspace --locked --test scenarios -- --ignored undelete:: --skip released::record

# Needs Linux, e2fsprogs, and micromamba or etcd. Saves screenshots in target/console.
test-console: dashboard ## Tests the dashboard in a browser: recovery of real etcd, restore and undo
	@ETCD=$(ETCD) $(TARGET)/debug/dashboard clicks $(TARGET)/console

dashboard: check-tools local-aws browser build-dashboard $(ETCD)

# The next three targets have prerequisites that make cannot install. The handover tests need 0.7's `recover` function.
test-released: check-tools local-aws build-program ## Tests that RELEASED_PROGRAM=path neither harms this version's data nor retains more
	@test -x "$(RELEASED_PROGRAM)" || { echo "Set RELEASED_PROGRAM to the program of a released version"; exit 1; }
	$(LINTED) RELEASED_PROGRAM=$(abspath $(RELEASED_PROGRAM)) cargo test --workspace --locked --test scenarios -- --ignored older_release_does_no_harm released_retention \
		$(if $(filter 0.4.% 0.5.% 0.6.%,$(shell test -x "$(RELEASED_PROGRAM)" && $(abspath $(RELEASED_PROGRAM)) --version)),,released::handover)

test-terraform: check-tools local-aws build-program ## Tests that Terraform plans no change after a restore (downloads its AWS provider)
	@command -v terraform >/dev/null || { echo "Install Terraform"; exit 1; }
	$(LINTED) cargo test --workspace --locked --test scenarios -- --ignored real_terraform

test-public-objects: check-tools ## Decodes Kubernetes' own test data in OBJECTS=folder
	@test -f "$(OBJECTS)/kinds.db" || { echo "Set OBJECTS to a folder with kinds.db and its JSON files: see CONTRIBUTING.md"; exit 1; }
	$(LINTED) OBJECTS=$(abspath $(OBJECTS)) cargo test --workspace --locked --test volumes -- --ignored each_public_object

# The soak test reports invariant violations in backup, restore and verify.
# Each run generates new sequences. SEED=7 reproduces the run with that seed.
MINUTES := 10
SEED = $(shell date +%s)

soak: check-tools local-aws build-program ## Runs random sequences with injected AWS faults, for MINUTES=10
	$(LINTED) MODEL_MINUTES=$(MINUTES) MODEL_SEED=$(SEED) nice cargo test --workspace --locked --test scenarios -- --nocapture model::invariants
