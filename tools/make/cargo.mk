# How all targets call cargo.

# cargo's output folder. We always build the whole workspace with the same features, so that cargo compiles the SDK
# (most of the time and memory) once per profile.
TARGET := $(or $(CARGO_TARGET_DIR),target)

# Runs two targets at once: one installs Python packages or uses them, while the other compiles.
TOGETHER := +$(MAKE) --jobs=2 --no-print-directory

# The client of EC2 takes a third of each first build, on a single processor. With more jobs than processors, cargo starts
# it as soon as it can, and tools/rustc makes all crates that it does not need yield.
EC2_FIRST = CARGO_BUILD_JOBS=$$(($$(getconf _NPROCESSORS_ONLN) + 5)) FIRST=" build_script_build \
	$$(cargo tree --locked --package aws-sdk-ec2 --edges normal,build --prefix none --format '{lib}' | tr '\n' ' ')"

# A tool of the tests, and the program that it runs.
build-%:
	@$(EC2_FIRST) MAKEFLAGS= cargo build --workspace --locked --bin $* --bin etcd-backup

# Clippy's driver is rustc with more lints. It compiles our crates for the tests, so that nothing is compiled again only to
# be checked.
LINTED = RUSTC_WORKSPACE_WRAPPER="$$(MAKEFLAGS= rustc --print sysroot)/bin/clippy-driver" CLIPPY_ARGS=-Dwarnings
