# How all targets call cargo.

# cargo's output folder. We always build the whole workspace with the same features, so that cargo compiles the SDK
# (most of the time and memory) once per profile.
TARGET := $(or $(CARGO_TARGET_DIR),target)

# Runs two targets at once: one installs Python packages or uses them, while the other compiles.
TOGETHER := +$(MAKE) --jobs=2 --no-print-directory

# The program that the scenarios run. It is linted, so that it shares its compiled crates with the tests.
build-program:
	@$(LINTED) MAKEFLAGS= cargo build --workspace --locked --bin etcd-backup

# A tool of the tests, and the program that it runs.
build-%:
	@$(LINTED) MAKEFLAGS= cargo build --workspace --locked --bin $* --bin etcd-backup

# A lint must not stop the demo.
build-demo: LINTED =

# Clippy's driver is rustc with more lints, and it compiles our crates for the tests. A separate `cargo clippy` would check
# the AWS SDK once more, which makes the first `make test` over a tenth longer.
LINTED = RUSTC_WORKSPACE_WRAPPER="$$(MAKEFLAGS= rustc --print sysroot)/bin/clippy-driver" CLIPPY_ARGS=-Dwarnings
