# The benchmarks and the proof. docs/benchmarks.md has their results.

.PHONY: bench bench-undelete compare-objects prove measure-costs costs

# FLEET=300 takes 12 minutes, because EC2 accepts only five snapshots a second, and half as many beside another caller.
FLEET := 40

# BESIDE is the program of another version. Each benchmark of `make bench` then measures it too, just before ours. Only
# our program must meet the targets.
define measure
$(if $(BESIDE),@echo "== $(1): $(BESIDE)"; $(TARGET)/debug/bench $(1) $(abspath $(BESIDE)) $(2); echo "== $(1): this version")
@$(TARGET)/debug/bench $(1) $(TARGET)/release/etcd-backup $(2)
endef

# backup runs against an EC2 with 40 ms latency and limits on calls. verify and export read a volume of 20 GiB, 20 ms a
# block. `recover` compares the two programs itself, and so does `many` for one namespace. `history` needs
# version 0.5 or later.
bench: check-tools local-aws stack-tools build-bench ## Time and memory; BESIDE=program measures that one too
	@cargo build --package etcd-backup --release --locked
	$(call measure,backup)
	$(call measure,fleet,$(FLEET))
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

bench-undelete: check-tools build-bench $(KUBERNETES)/kube-apiserver ## undelete beside kubectl apply, on a real API server
	@cargo build --package etcd-backup --release --locked
	@$(WITH_KUBERNETES) $(TARGET)/debug/bench undelete $(abspath $(TARGET))/release/etcd-backup

# SIZES are those of the databases, in MB. Needs root, and Debian's etcd, which it fetches.
SIZES := 450 2000
compare-objects: check-build-tools ## objects get beside etcd's own tools (needs root)
	@cargo build --package etcd-backup --release --locked
	@tools/objects/compare $(INSTALLED)/fixtures $(abspath $(TARGET))/release/etcd-backup $(SIZES)

# It restores in stages and all at once, takes 20 minutes, and needs root, loop mounts and Debian packages.
# PROVE="sets=2" tries fewer sets of each kind.
prove: check-tools local-aws build-prove ## Restores of real etcds (needs root)
	@tools/prove/make $(INSTALLED)/fixtures $(TARGET)/debug/prove $(PROVE)

# It writes 42 GB of log, in 14 minutes of processor time. It needs root, loop mounts, tracefs, curl, 20 GiB of disk, and
# Debian's etcd, which it fetches.
measure-costs: ## Which blocks a real etcd writes on ext4 (needs root)
	@tools/costs/measure $(INSTALLED)/fixtures
	@$(MAKE) costs

costs: ## Computes the tables in docs/costs.md from that measurement
	@WRITE=1 python3 -m unittest discover --start-directory tools/costs
