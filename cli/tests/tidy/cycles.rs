//! Finds import cycles between sibling modules, at every depth of a crate, and between
//! Java's packages.
//!
//! Module A imports its sibling B if any code under A names an item under B. A named re-export
//! counts for the module that re-exports the item, and for the module that defines it. Imports between
//! a module and its own ancestors do not count, because a type's `impl` blocks may be spread over
//! child modules.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::source::{code, files, product_files, relative};

/// The segments of a path. A module's path is relative to the crate root.
type Segments = Vec<String>;

/// The code of each module.
type Modules = BTreeMap<Segments, String>;

/// The items that one module or package imports from another.
type Imports = BTreeMap<(String, String), BTreeSet<String>>;

/// Describes each import in the folder `src` that is part of a cycle.
pub(crate) fn cyclic_imports(src: &Path) -> Vec<String> {
    let module = |file: &Path| {
        let path = file.strip_prefix(src).unwrap().with_extension("");
        let segments = path.iter().map(|part| part.to_string_lossy().into_owned());
        segments.filter(|part| !["mod", "lib", "main"].contains(&part.as_str())).collect()
    };
    cycles(&product_files(src).iter().map(|file| (module(file), code(file))).collect())
}

/// Does the same for the main sources below `folder`. A package's parent counts as any other package.
pub(crate) fn cyclic_java_imports(folder: &Path) -> Vec<String> {
    let mut imports = Imports::new();
    for file in files(folder, "java") {
        let name = relative(file.parent().unwrap());
        let Some((_, package)) = name.split_once("/src/main/java/") else { continue };
        let text = std::fs::read_to_string(&file).unwrap();
        for import in text.lines().filter_map(|line| line.strip_prefix("import ")?.strip_suffix(';')) {
            let import = import.trim_start_matches("static ");
            let (to, item) = import.split_at(import.find(|c: char| c.is_uppercase() || c == '*').unwrap());
            let packages = (package.replace('/', "."), to.trim_end_matches('.').to_owned());
            if packages.0 != packages.1 {
                imports.entry(packages).or_default().insert(item.to_owned());
            }
        }
    }
    assert!(!imports.is_empty(), "{} has no code", folder.display());
    describe_cycles(&imports)
}

fn cycles(modules: &Modules) -> Vec<String> {
    let mut imports = Imports::new();
    for (from, code) in modules {
        for path in paths(code).iter().filter(|path| ["crate", "super"].contains(&path[0].as_str())) {
            for to in resolve(modules, from, path) {
                if let Some(depth) = from.iter().zip(&to).position(|(a, b)| a != b) {
                    let siblings = (from[..=depth].join("::"), to[..=depth].join("::"));
                    imports.entry(siblings).or_default().insert(path.last().unwrap().clone());
                }
            }
        }
    }
    describe_cycles(&imports)
}

fn describe_cycles(imports: &Imports) -> Vec<String> {
    let reaches = |start: &String, goal: &String| {
        let (mut seen, mut open) = (BTreeSet::new(), vec![start]);
        while let Some(module) = open.pop() {
            if seen.insert(module) {
                open.extend(imports.keys().filter(|(from, _)| from == module).map(|(_, to)| to));
            }
        }
        seen.contains(goal)
    };
    let cyclic = imports.iter().filter(|((from, to), _)| reaches(to, from));
    cyclic.map(|((from, to), items)| format!("{from} -> {to}: {items:?}")).collect()
}

/// Resolves `path` from the module `from`, and returns the modules that re-export or define the item.
fn resolve(modules: &Modules, from: &[String], path: &[String]) -> Vec<Segments> {
    let mut module = from.to_vec();
    for (index, segment) in path.iter().enumerate() {
        let child = [module.clone(), vec![segment.clone()]].concat();
        match segment.as_str() {
            "crate" => module.clear(),
            "super" => drop(module.pop()),
            "self" => {}
            _ if modules.contains_key(&child) => module = child,
            // Another crate.
            _ if index == 0 => break,
            _ => {
                let uses = modules[&module].split("use ").skip(1).filter_map(|rest| rest.split(';').next());
                let import = uses.flat_map(paths).find(|import| import.last() == Some(segment));
                let mut found = import.map_or(Vec::new(), |import| resolve(modules, &module, &import));
                found.push(module);
                return found;
            }
        }
    }
    vec![module]
}

/// Every path of two or more segments in `code`. `a::{b, c}` gives `a::b` and `a::c`.
fn paths(code: &str) -> Vec<Segments> {
    let mut found = Vec::new();
    let mut prefixes = vec![String::new()];
    let is_separator = |c: char| !c.is_alphanumeric() && c != '_' && c != ':';
    for piece in code.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        let path = format!("{}{word}", prefixes.last().unwrap());
        if piece.ends_with("::{") {
            prefixes.push(path);
        } else if !word.is_empty() && path.contains("::") {
            found.push(path.split("::").map(str::to_owned).collect());
        }
        if piece.ends_with('}') && prefixes.len() > 1 {
            prefixes.pop();
        }
    }
    found
}

#[test]
fn cycle_through_a_child_and_a_re_export_is_found() {
    let with_b = |b: &str| {
        let files =
            [("", "pub use a::A;"), ("a", ""), ("a x", "use crate::{b::B, c::C};"), ("b", b), ("c", "")];
        let module = |(path, code): (&str, &str)| {
            (path.split_whitespace().map(str::to_owned).collect(), code.to_owned())
        };
        cycles(&files.map(module).into())
    };
    assert_eq!(with_b("fn f(a: super::A) {}"), [r#"a -> b: {"B"}"#, r#"b -> a: {"A"}"#]);
    assert!(with_b("use crate::c::C;").is_empty());
}

#[test]
fn import_of_a_re_export_depends_on_the_re_exporting_module() {
    let files = [("a", "use super::b::B; pub use crate::c::C;"), ("b", "use super::a::C;"), ("c", "")];
    let modules = files.map(|(name, code)| (vec![name.to_owned()], code.to_owned()));
    assert_eq!(cycles(&modules.into()), [r#"a -> b: {"B"}"#, r#"b -> a: {"C"}"#]);
}
