//! Enforces this crate's layering: features share one model and do not import each other.
//!
//! The check scans the sources, because the compiler does not restrict imports within a crate.
//! Tests are exempt.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The model's modules in layer order. Each may import only those before it.
const MODEL: [&str; 24] = [
    "time_input",
    "event_input",
    "ec2",
    "raft",
    "snapshot",
    "restore_tags",
    "point",
    "kops",
    "store",
    "survivor_rebuild",
    "settings",
    "trial",
    "recovery",
    "groups",
    "lineage",
    "members",
    "restores",
    "pruning",
    "inventory",
    "catalog",
    "snapshot_selection",
    "volume_plan",
    "evidence",
    "readiness",
];

/// Returns the top-level modules that `module` may import. Every directory except the model is a
/// feature.
fn allowed_imports(module: &str) -> &'static [&'static str] {
    match module {
        "model" => &[],
        // The dashboard only displays the findings of `status`.
        "console" => &["model", "status"],
        _ => &["model"],
    }
}

/// A source file, with its tests and comments removed.
struct ModuleSource {
    /// The module path, such as `["model", "point", "fresh"]`.
    module: Vec<String>,
    code: String,
}

impl ModuleSource {
    fn read(root: &Path, file: &Path) -> Self {
        let relative = file.strip_prefix(root).unwrap().with_extension("");
        let mut module: Vec<String> = relative
            .iter()
            .map(|part| part.to_string_lossy().into_owned())
            .collect();
        module.retain(|part| part != "mod");
        let text = fs::read_to_string(file).unwrap();
        let lines: Vec<&str> = text
            .lines()
            .take_while(|line| !line.ends_with("mod tests {"))
            .filter(|line| !line.trim_start().starts_with("//"))
            .collect();
        Self {
            module,
            code: lines.join("\n"),
        }
    }

    fn is_test_code(&self) -> bool {
        self.module
            .iter()
            .any(|part| ["tests", "fixtures"].contains(&part.as_str()))
    }

    fn is_sibling_of(&self, other: &Self) -> bool {
        self.module != other.module && self.parent() == other.parent()
    }

    fn parent(&self) -> &[String] {
        &self.module[..self.module.len() - 1]
    }

    /// Returns every `crate` or `super` path in the file, resolved from the crate root.
    fn paths(&self) -> Vec<Vec<String>> {
        let mut paths = Vec::new();
        for start in ["crate::", "super::"] {
            for (at, _) in self.code.match_indices(start) {
                if !self.code[..at].ends_with("::") {
                    paths.extend(
                        expand(&self.code[at..])
                            .iter()
                            .map(|path| self.resolve(path)),
                    );
                }
            }
        }
        paths
    }

    fn resolve(&self, path: &[&str]) -> Vec<String> {
        let mut resolved = self.module.clone();
        for &part in path {
            match part {
                "crate" => resolved.clear(),
                "super" => drop(resolved.pop()),
                name => resolved.push(name.to_owned()),
            }
        }
        resolved
    }
}

/// Parses the path at the start of `code`. A braced list expands to one path per entry, up to that
/// entry's first segment.
fn expand(code: &str) -> Vec<Vec<&str>> {
    let is_in_path = |letter: char| letter.is_alphanumeric() || "_:".contains(letter);
    let end = code
        .find(|letter| !is_in_path(letter))
        .unwrap_or(code.len());
    let (path, rest) = code.split_at(end);
    let Some(list) = rest.strip_prefix('{') else {
        return vec![path.split("::").collect()];
    };
    let (list, _) = list.split_once(';').unwrap();
    let mut paths = Vec::new();
    for entry in list.split(',') {
        let first_name = entry.trim().split([':', '}', ' ']).next().unwrap();
        paths.push(path.split_terminator("::").chain([first_name]).collect());
    }
    paths
}

fn find_rust_files(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(find_rust_files(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    files
}

/// Reads all non-test source files in the crate's subdirectories.
fn sources() -> Vec<ModuleSource> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    find_rust_files(&root)
        .iter()
        .filter(|file| file.parent() != Some(&root))
        .map(|file| ModuleSource::read(&root, file))
        .filter(|source| !source.is_test_code())
        .collect()
}

#[test]
fn features_are_not_imported_by_other_modules() {
    let sources = sources();
    // An imported name at the crate root that is not a module is a macro, which any module may use.
    let is_module = |name: &str| sources.iter().any(|source| source.module[0] == name);
    for source in &sources {
        let own = &source.module[0];
        for path in source.paths() {
            let imported = &path[0];
            let is_allowed = imported == own
                || !is_module(imported)
                || allowed_imports(own).contains(&imported.as_str());
            assert!(
                is_allowed,
                "{} imports {}. Move the shared code into the model",
                source.module.join("::"),
                path.join("::")
            );
        }
    }
}

#[test]
fn model_modules_import_only_lower_layers() {
    let layer = |path: &[String]| {
        let [top, part, ..] = path else { return None };
        if top != "model" {
            return None;
        }
        let layer = MODEL.iter().position(|known| known == part);
        Some(layer.unwrap_or_else(|| panic!("add `{part}` to MODEL")))
    };
    for source in sources() {
        let Some(own) = layer(&source.module) else {
            continue;
        };
        for path in source.paths() {
            assert!(
                layer(&path).is_none_or(|imported| imported <= own),
                "{} imports {}, which is in a higher layer",
                source.module.join("::"),
                path.join("::")
            );
        }
    }
}

/// This does not follow a name that the parent module re-exports.
#[test]
fn sibling_files_do_not_import_each_other_in_a_circle() {
    let sources = sources();
    let mut imports = Vec::new();
    for source in &sources {
        let paths = source.paths();
        for sibling in sources.iter().filter(|it| it.is_sibling_of(source)) {
            if paths.iter().any(|path| path.starts_with(&sibling.module)) {
                imports.push((source.module.join("::"), sibling.module.join("::")));
            }
        }
    }
    // Each file in a circle both imports and is imported, so peel off all others.
    loop {
        let count = imports.len();
        let (importers, imported): (BTreeSet<_>, BTreeSet<_>) = imports.iter().cloned().unzip();
        imports.retain(|(from, to)| imported.contains(from) && importers.contains(to));
        if imports.len() == count {
            break;
        }
    }
    assert!(
        imports.is_empty(),
        "these imports form a circle: {imports:?}. Move what both files need into one of them"
    );
}

#[test]
fn path_scanner_handles_all_import_forms() {
    let source = ModuleSource {
        module: ["recover", "run", "next"].map(str::to_owned).into(),
        code: "use crate::{backup, verify::plan};\nuse super::super::super::export::Store;\nlet id = crate::restore::new(1);".to_owned(),
    };
    let paths: Vec<String> = source.paths().iter().map(|path| path.join("::")).collect();
    assert_eq!(paths, ["backup", "verify", "restore::new", "export::Store"]);
}
