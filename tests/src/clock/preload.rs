//! Makes an unmodified program follow a simulated clock: see `preload.c`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use crate::function::profile_dir;
use crate::local_aws::repository;

pub(super) fn environment(program: &Path, clock: &Path) -> Vec<(String, String)> {
    let program = program.canonicalize().expect("the program should exist");
    let variables = [
        ("LD_PRELOAD", library().as_path()),
        ("CLOCK_PROGRAM", &program),
        ("CLOCK_FOLDER", clock),
    ];
    variables
        .map(|(name, path)| (name.to_owned(), path.display().to_string()))
        .into()
}

/// Compiles the library once per process, with the compiler that Rust uses for linking.
fn library() -> &'static PathBuf {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| {
        let source = repository().join("tests/src/clock/preload.c");
        let library = profile_dir().join(format!("clock-{}.so", std::process::id()));
        let mut compiler = Command::new("cc");
        compiler
            .args(["-shared", "-fPIC", "-O2", "-o"])
            .arg(&library)
            .arg(&source)
            .arg("-ldl");
        let output = compiler.output().expect("`cc` should be installed");
        assert!(
            output.status.success(),
            "{}: {}",
            source.display(),
            String::from_utf8_lossy(&output.stderr)
        );
        // All processes share one file. We replace it atomically, because other tests may be
        // starting functions with it.
        let shared = library.with_file_name("clock.so");
        std::fs::rename(&library, &shared).expect("the library should be renamed");
        shared
    })
}
