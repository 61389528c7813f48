# The steps of `make test`, and the tests that need more than the local AWS or more time.

.PHONY: build-tests scenarios run-scenarios unit-tests long-scenarios long-checks test-etcd test-kubernetes test-console dashboard soak
.PHONY: check-clock check-filters report-skipped lint-tools slowest test-servers test-terraform test-public-objects

# Scenarios are mostly CPU-bound, and each running scenario needs its own local AWS.
TEST_THREADS := 6

# `make test` leaves the tests whose names begin with `slow_` to `make test-long`. TESTS selects slow tests too.
SLOW := ::slow_
SELECTION := $(or $(TESTS),--skip $(SLOW))
# Fails if TESTS matches no test of the given `cargo test` command.
check_selection = $(if $(TESTS),tools/build/check-selection $(1) -- $(TESTS))

# A fixed seed, so that a change cannot fail on an unrelated random input. `make quick` and `make soak` use other seeds.
test long-scenarios long-checks: export PROPTEST_RNG_SEED = 1

# The simulated clock needs these files of Linux. SIMULATED_CLOCK=no behaves as if they were missing.
SIMULATED_CLOCK := $(shell test -e /proc/thread-self/children && test -e /proc/thread-self/schedstat && echo yes)
NO_CLOCK := The simulated clock needs Linux with CONFIG_PROC_CHILDREN and CONFIG_SCHED_INFO. Use the container in .devcontainer

ifeq ($(SIMULATED_CLOCK),yes)
VOLUME_TESTS := --test volumes --test memory
SCENARIOS := $(SELECTION)
CHECKS := check-without-cargo
SCENARIO_TOOLS := stack-tools
else
VOLUME_TESTS := --test volumes
SCENARIOS := $(or $(TESTS),moto::)
# The checks run the manual's commands, which are written for Linux.
CHECKS := local-aws
endif

check-clock:
	@test "$(SIMULATED_CLOCK)" = yes || { echo "$(NO_CLOCK)"; exit 1; }

report-skipped:
	@test "$(SIMULATED_CLOCK)" = yes || printf '%s\n' \
		"SKIPPED: the docs, template and Python checks, the memory tests, and all scenarios except the main job on moto." \
		"$(NO_CLOCK)"

scenarios: ## Runs the scenarios of make test, or those that match TESTS=backup::prune
	@$(call check_selection,$(CARGO_TEST) --test scenarios)
	@$(MAKE) --no-print-directory run-scenarios

run-scenarios: local-aws $(SCENARIO_TOOLS)
	@RUST_TEST_THREADS=$(TEST_THREADS) $(CARGO_TEST) --test scenarios -- $(SCENARIOS)

# Unit tests run in parallel with the scenarios, so their output is printed at the end.
unit-tests:
	@$(CARGO_TEST) --lib $(VOLUME_TESTS) -- $(SELECTION) \
		> $(TARGET)/unit-tests.log 2>&1; status=$$?; cat $(TARGET)/unit-tests.log; exit $$status

check-filters: ## Checks that each test filter matches a test, and that each test runs in some target
	@python3 -m unittest discover --start-directory tools/build
	@python3 tools/build/check_filters.py $(CARGO_TEST)

# libtest reports durations only with an unstable option. The runner allows that for the tests, and not for the compiler.
TIMED := --config 'target."cfg(unix)".runner = "env RUSTC_BOOTSTRAP=1"'

slowest: check-tools check-clock local-aws stack-tools build-tests ## Prints the 30 slowest tests of make test and make test-long
	@$(CARGO_TEST) $(TIMED) -- -Zunstable-options --report-time $(TESTS) > $(TARGET)/durations.log \
		|| { cat $(TARGET)/durations.log; exit 1; }
	@sed -n 's/^test \(.*\) \.\.\. ok <\(.*\)s>$$/\2 s  \1/p' $(TARGET)/durations.log | sort -rn | sed -n 1,30p

long-scenarios: check-clock local-aws stack-tools
	RUST_TEST_THREADS=$(TEST_THREADS) $(CARGO_TEST) --test scenarios -- $(SLOW)

# Doc comment links and the slow unit tests. The steps that use only one core come first, while the scenarios use the
# other.
long-checks:
	$(CARGO_TEST) --quiet --doc
	RUSTDOC=$(CURDIR)/tools/build/rustdoc $(CARGO_TEST) --doc
	$(CARGO_TEST) --quiet --test volumes --test memory -- $(SLOW)
	$(CARGO_TEST) --quiet --lib -- $(SLOW)

# Compiling the benchmarks and the other tools lints them.
lint-tools:
	$(DENY_WARNINGS) $(CARGO_BUILD) --bins

build-tests:
	cargo fmt --all --check
	@$(DENY_WARNINGS) $(CARGO_TEST) --no-run

# Debian's build, because conda-forge has no etcd 3.5. Override with ETCD_3_5=/path/to/etcd; etcdutl must be next to it.
ETCD_3_5 ?= $(INSTALLED)/fixtures/etcd-3.5/usr/bin/etcd

$(INSTALLED)/fixtures/etcd-3.5/usr/bin/etcd:
	@command -v apt-get >/dev/null || { echo "Name an etcd 3.5: make test-etcd ETCD_3_5=/path/to/etcd"; exit 1; }
	@bash -ec 'tools=$(INSTALLED)/fixtures; source tools/fixtures/tools.sh; etcd trixie 3.5'

# Installs the servers of the next three targets in advance.
test-servers: $(ETCD) $(ETCD_3_1) $(ETCD_3_2) $(ETCD_3_3) $(ETCD_3_5) $(KUBERNETES)/kube-apiserver $(OLD_KUBERNETES)/kube-apiserver

WITH_ETCDS = ETCD=$(ETCD) ETCD_3_1=$(ETCD_3_1) ETCD_3_2=$(ETCD_3_2) ETCD_3_3=$(ETCD_3_3) ETCD_3_5=$(ETCD_3_5)

# Needs Linux, e2fsprogs, micromamba or etcd 3.1 to 3.4, and apt-get or etcd 3.5.
test-etcd: check-tools check-clock local-aws $(ETCD) $(ETCD_3_1) $(ETCD_3_2) $(ETCD_3_3) $(ETCD_3_5) ## Tests verdicts, recoveries and replays against real etcd
	$(WITH_ETCDS) RUST_TEST_THREADS=3 $(CARGO_TEST) --test etcds -- --ignored
	$(WITH_ETCDS) RUST_TEST_THREADS=3 $(CARGO_TEST) --test scenarios -- --ignored recover::etcds recover::old_etcds recover::real_ \
		lambda_console::real_ copy::real_

# Needs Linux, e2fsprogs, openssl and micromamba.
test-kubernetes: check-tools local-aws $(KUBERNETES)/kube-apiserver $(OLD_KUBERNETES)/kube-apiserver ## Tests undelete against a real control plane and Helm
	$(WITH_KUBERNETES) RUST_TEST_THREADS=6 $(CARGO_TEST) --test scenarios -- --ignored undelete:: --skip released::record

# Needs Linux, e2fsprogs, and micromamba or etcd. Saves screenshots in target/console.
test-console: dashboard ## Tests the dashboard in a browser: recovery of real etcd, restore, undo and failover
	@ETCD=$(ETCD) $(TARGET)/debug/dashboard clicks $(TARGET)/console

dashboard: check-tools local-aws browser build-dashboard $(ETCD)

# The next two targets have prerequisites that make cannot install.
test-terraform: check-tools local-aws ## Tests that Terraform plans no change after a restore (downloads its AWS provider)
	@command -v terraform >/dev/null || { echo "Install Terraform"; exit 1; }
	$(CARGO_TEST) --test scenarios -- --ignored real_terraform

test-public-objects: check-tools ## Decodes Kubernetes' own test data in OBJECTS=folder
	@test -f "$(OBJECTS)/kinds.db" || { echo "Set OBJECTS to a folder with kinds.db and its JSON files: see CONTRIBUTING.md"; exit 1; }
	OBJECTS=$(abspath $(OBJECTS)) $(CARGO_TEST) --test volumes -- --ignored each_public_object

# The soak test reports invariant violations in backup, restore and verify.
# Each run generates new sequences. SEED=7 reproduces the run with that seed.
MINUTES := 10
SEED = $(shell date +%s)

soak: check-tools check-clock local-aws ## Runs random sequences with injected AWS faults, for MINUTES=10
	MODEL_MINUTES=$(MINUTES) MODEL_SEED=$(SEED) nice $(CARGO_TEST) --test scenarios -- --nocapture model::invariants
