//! Makes time pass faster for a function's process, or sets its clock back: see `fast_clock.c`.

use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;

use jiff::Timestamp;

use super::binary::profile_folder;
use crate::local_aws::repository;

/// The environment variables that make time pass this many times as fast. They only have an effect
/// on Linux.
pub(crate) fn environment(times: u32) -> Vec<(&'static str, String)> {
    if times == 1 || !cfg!(target_os = "linux") {
        return Vec::new();
    }
    vec![
        ("LD_PRELOAD", library().display().to_string()),
        ("FAST_CLOCK", times.to_string()),
    ]
}

/// The same for a process that lives at an earlier time.
pub(crate) fn back_to(time: Timestamp) -> [(&'static str, String); 2] {
    let behind = Timestamp::now().duration_since(time).as_secs();
    [
        ("LD_PRELOAD", library().display().to_string()),
        ("CLOCK_BEHIND", behind.to_string()),
    ]
}

/// Compiles the library once per process, with the compiler that Rust uses for linking.
fn library() -> &'static PathBuf {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| {
        let source = repository().join("tests/src/function/fast_clock.c");
        let library = profile_folder().join(format!("fast_clock-{}.so", std::process::id()));
        let mut compiler = Command::new("cc");
        compiler
            .args(["-shared", "-fPIC", "-O2", "-o"])
            .arg(&library)
            .arg(&source)
            .arg("-ldl");
        let output = compiler.output().expect("`cc` starts: Rust needs it too");
        assert!(
            output.status.success(),
            "{}: {}",
            source.display(),
            String::from_utf8_lossy(&output.stderr)
        );
        // All processes share one file. We replace it atomically, because other tests may be
        // starting functions with it.
        let shared = library.with_file_name("fast_clock.so");
        std::fs::rename(&library, &shared).expect("the library can be renamed");
        shared
    })
}
