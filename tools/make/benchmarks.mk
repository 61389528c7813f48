# Benchmarks and restore trials with real etcd. The results are in docs/benchmarks.md.

.PHONY: bench bench-rto bench-undelete compare-objects prove measure-costs costs

# A benchmark fails if it misses its target. `make -i bench` runs the rest.

# FLEET=300 takes 12 minutes, because EC2 accepts only five snapshots a second, or half that with a concurrent caller.
FLEET := 40

# BESIDE is the binary of another version. If it is set, each benchmark of `make bench` measures it just before this
# version. Only this version must meet the targets.
define measure
$(if $(BESIDE),@echo "== $(1): $(BESIDE)"; $(TARGET)/debug/bench $(1) $(abspath $(BESIDE)) $(2); echo "== $(1): this version")
@$(TARGET)/debug/bench $(1) $(TARGET)/release/etcd-backup $(2)
endef

# `backup` runs against a rate-limited EC2 with 40 ms latency. `verify` and `export` read a 20 GiB volume at 20 ms per
# block. `recover` compares the two binaries itself, as does `many` for one namespace. BESIDE needs version 0.10 or
# later, with its `-bootstrap` binary next to it.
bench: check-tools local-aws stack-tools build-bench ## Measures time and memory; BESIDE=path compares with another binary
	@cargo build --package etcd-backup-bootstrap --release --locked
	@cargo build --package etcd-backup --release --locked
	$(call measure,backup)
	$(call measure,fleet,$(FLEET))
	@$(TARGET)/debug/bench copy $(abspath $(TARGET))/release/etcd-backup
	@$(TARGET)/debug/bench restore $(abspath $(TARGET))/release/etcd-backup
	$(call measure,console)
	@$(TARGET)/debug/bench readiness $(abspath $(TARGET))/release/etcd-backup
	@$(TARGET)/debug/bench recover $(abspath $(TARGET))/release/etcd-backup $(abspath $(BESIDE))
	@$(TARGET)/debug/bench survivor $(abspath $(TARGET))/release/etcd-backup
	@$(TARGET)/debug/bench large-survivor $(abspath $(TARGET))/release/etcd-backup
	$(call measure,verify)
	$(call measure,objects)
	$(call measure,history)
	$(if $(BESIDE),@echo "== many: $(BESIDE)"; $(TARGET)/debug/bench many $(BESIDE); echo "== many: this version")
	@$(TARGET)/debug/bench many $(TARGET)/release/etcd-backup $(BESIDE)
	$(call measure,export)

bench-rto: check-tools local-aws build-bench ## Measures recovery time with realistic boot and snapshot delays
	@cargo build --package etcd-backup-bootstrap --release --locked
	@cargo build --package etcd-backup --release --locked
	@$(TARGET)/debug/bench rto $(abspath $(TARGET))/release/etcd-backup

bench-undelete: check-tools build-bench $(KUBERNETES)/kube-apiserver ## Compares undelete with kubectl apply on a real API server
	@cargo build --package etcd-backup --release --locked
	@$(WITH_KUBERNETES) $(TARGET)/debug/bench undelete $(abspath $(TARGET))/release/etcd-backup

# SIZES lists the database sizes in MB. Needs root, and downloads Debian's etcd.
SIZES := 450 2000
compare-objects: check-build-tools ## Compares objects get with etcd's own tools (needs root)
	@cargo build --package etcd-backup --release --locked
	@tools/objects/compare $(INSTALLED)/fixtures $(abspath $(TARGET))/release/etcd-backup $(SIZES)

# Runs staged and single-stage restores. Takes 20 minutes, and needs root, loop mounts and Debian packages.
# PROVE="sets=2" tries fewer sets of each kind.
prove: check-tools local-aws build-prove ## Runs restore trials with real etcd clusters (needs root)
	@tools/prove/make $(INSTALLED)/fixtures $(TARGET)/debug/prove $(PROVE)

# Writes 42 GB of WAL in 14 minutes of CPU time. Needs root, loop mounts, tracefs, curl and 20 GiB of disk, and
# downloads Debian's etcd.
measure-costs: ## Measures which blocks a real etcd writes on ext4 (needs root)
	@tools/costs/measure $(INSTALLED)/fixtures
	@$(MAKE) costs

costs: ## Generates the tables in docs/costs.md from the measured blocks
	@WRITE=1 python3 -m unittest discover --start-directory tools/costs
