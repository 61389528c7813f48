# Shared cargo settings and build rules.

# cargo's target directory. We always build the whole workspace with the same features, so that the SDK, which takes
# most of the time and memory, is compiled once per profile.
TARGET := $(or $(CARGO_TARGET_DIR),target)

# Runs two targets at once: one installs Python packages or uses them, while the other compiles.
TOGETHER := +$(MAKE) --jobs=2 --no-print-directory

CARGO := tools/build/cargo
CARGO_BUILD := $(CARGO) build --workspace --locked
CARGO_TEST := $(CARGO) test --workspace --locked
DENY_WARNINGS := tools/build/deny-warnings

PROGRAMS := --bin etcd-backup-bootstrap --bin etcd-backup

build-program:
	@$(CARGO_BUILD) $(PROGRAMS)

build-demo:
	@$(CARGO_BUILD) --bin demo --bin etcd-backup-bootstrap

# Builds a test tool, and the programs that it runs.
build-%:
	@$(CARGO_BUILD) --bin $* $(PROGRAMS)
