//! Dependencies point in one direction, between packages and between modules.
//!
//! The modules are read as text: every path in their code counts, not only `use`. Unit tests may
//! name any module.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::repository::{absolute, entries, read, sources};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::once;

/// A package may depend only on packages of earlier layers, in its tests too.
const LAYERS: [&[&str]; 8] = [
    &["crates/model"],
    &["crates/ports", "crates/telemetry", "crates/wire"],
    &["crates/admission"],
    &["crates/adapters", "crates/ops", "crates/process"],
    &["api", "chatctl", "operator", "worker"],
    &["standalone"],
    &["tests"],
    &["tests/bench"],
];

/// The path of a module or an item, beginning with the directory of its crate.
type ItemPath = Vec<String>;
/// For each module, the siblings that it or one of its children names.
type Imports = BTreeMap<String, BTreeSet<String>>;

#[test]
fn packages_depend_only_on_earlier_layers() {
    for (layer, packages) in LAYERS.iter().enumerate() {
        for package in *packages {
            for other in dependencies(package) {
                assert!(
                    LAYERS[..layer].concat().contains(&other.as_str()),
                    "{package} must not depend on {other}, which is not in an earlier layer"
                );
            }
        }
    }
}

#[test]
fn every_package_is_in_a_layer() {
    for package in [entries(""), entries("crates")].concat() {
        if absolute(&package).join("Cargo.toml").exists() {
            let is_listed = LAYERS.concat().contains(&package.as_str());
            assert!(is_listed, "add {package} to LAYERS");
        }
    }
}

#[test]
fn modules_import_each_other_in_one_direction() {
    let modules = modules();
    assert!(modules.len() > 300, "the sources were not found");
    let circles = imports_in_circles(&modules);
    assert!(
        circles.is_empty(),
        "move what these modules share into a module of its own: {circles:#?}"
    );
}

#[test]
fn a_circle_is_found_however_its_imports_are_written() {
    let circles = |code_of_b: &str| {
        let module = |path: &str, code: &str| (split(path), code.to_owned());
        imports_in_circles(&BTreeMap::from([
            module("p", "mod a; mod b; pub use a::{First, Other as Renamed};"),
            module("p::a", "mod child;"),
            module("p::a::child", "use crate::b::Second;"),
            module("p::b", code_of_b),
        ]))
    };
    for code in [
        "use crate::a::First;",
        "use super::a;",
        "use crate::{c::{Third}, a::First};",
        "fn f() { crate::a::child::g(); }",
        "use crate::First;",
        "use super::Renamed;",
    ] {
        assert_eq!(circles(code), ["p::a -> p::b", "p::b -> p::a"], "{code}");
    }
    for code in [
        "use crate::c::a;",
        "/// See `crate::a`.",
        "#[cfg(test)]\nmod tests { use crate::a; }",
    ] {
        assert_eq!(circles(code), [""; 0], "{code}");
    }
}

/// The directories of the packages in this repository that `package` depends on, as cargo sees it.
fn dependencies(package: &str) -> Vec<String> {
    let name_of = |directory: &str| {
        let manifest = read(&format!("{directory}/Cargo.toml"));
        let line = manifest.lines().find(|line| line.starts_with("name = "));
        line.unwrap().trim_start_matches("name = ").to_owned()
    };
    let lock = read("Cargo.lock");
    let heading = format!("\nname = {}\n", name_of(package));
    let mut locked = lock.split("[[package]]");
    let entry = locked.find(|entry| entry.starts_with(&heading)).unwrap();
    let is_named = |other: &&str| entry.contains(&format!("\n {},", name_of(other)));
    let others = LAYERS.concat().into_iter().filter(is_named);
    others.map(str::to_owned).collect()
}

/// The source of each module of each package, without modules of tests.
fn modules() -> BTreeMap<ItemPath, String> {
    let mut modules = BTreeMap::<_, String>::new();
    for package in LAYERS.concat() {
        for file in sources(&format!("{package}/src")) {
            // A package can have a program in a directory of its own, which is another crate.
            let mut directories = file.rmatch_indices('/').map(|(end, _)| &file[..end]);
            let root = directories.find(|directory| {
                directory.ends_with("/src") || absolute(directory).join("main.rs").exists()
            });
            let root = root.unwrap();
            let names = file[root.len() + 1..].trim_end_matches(".rs").split('/');
            let names = names.filter(|name| !matches!(*name, "lib" | "main"));
            let module: ItemPath = once(root).chain(names).map(str::to_owned).collect();
            if !module[1..].contains(&"tests".to_owned()) {
                modules.entry(module).or_default().push_str(&read(&file));
            }
        }
    }
    modules
}

/// Each import among siblings that is part of a circle, as "importer -> imported".
fn imports_in_circles(modules: &BTreeMap<ItemPath, String>) -> Vec<String> {
    let named = modules.iter();
    let named = named.map(|(module, source)| (module, named_paths(source, module)));
    let named: BTreeMap<_, _> = named.collect();
    // What a module names from one of its children, its other children can import from it.
    let mut origins = BTreeMap::new();
    for (module, paths) in &named {
        for (path, name) in paths {
            if path.len() > module.len() + 1 && modules.contains_key(&path[..=module.len()]) {
                origins.insert([&module[..], std::slice::from_ref(name)].concat(), path);
            }
        }
    }
    let mut imports = Imports::new();
    for (module, paths) in &named {
        for (path, _) in paths {
            let mut prefixes = (1..=path.len()).map(|end| &path[..end]);
            let item = prefixes.find(|prefix| !modules.contains_key(*prefix));
            let target = item.and_then(|item| origins.get(item)).unwrap_or(&path);
            // Both are cut off where they part. A module may use its parents and its children.
            if let Some(depth) = module.iter().zip(*target).position(|(a, b)| a != b) {
                let siblings = imports.entry(module[..=depth].join("::")).or_default();
                siblings.insert(target[..=depth].join("::"));
            }
        }
    }
    let pairs = imports.iter();
    pairs
        .flat_map(|(from, siblings)| siblings.iter().map(move |to| (from, to)))
        .filter(|(from, to)| reachable(&imports, to).contains(from))
        .map(|(from, to)| format!("{from} -> {to}"))
        .collect()
}

/// Every path in the code of `module`, made absolute, with the name that `use` would give it.
fn named_paths(source: &str, module: &[String]) -> Vec<(ItemPath, String)> {
    let source = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let lines = source.lines().filter(|line| !line.trim().starts_with("//"));
    let code = lines.collect::<Vec<_>>().join(" ").replace(" as ", "=>");
    let is_delimiter = |c: char| !c.is_alphanumeric() && !"_:=>".contains(c);
    let (mut paths, mut groups) = (Vec::new(), vec![String::new()]);
    for word in code.split_inclusive(is_delimiter) {
        let path = groups.last().unwrap().clone() + word.trim_end_matches(is_delimiter);
        if word.ends_with("::{") {
            groups.push(path);
            continue;
        }
        if word.ends_with('}') && groups.len() > 1 {
            groups.pop();
        }
        let name = path.rsplit([':', '>']).next().unwrap().to_owned();
        let parts = split(path.split(['=', '>']).next().unwrap());
        let full_path = match parts.iter().take_while(|part| *part == "super").count() {
            _ if parts.len() < 2 || parts[1].is_empty() => continue,
            0 if parts[0] == "crate" => [&module[..1], &parts[1..]].concat(),
            up => [&module[..module.len() - up], &parts[up..]].concat(),
        };
        paths.push((full_path, name));
    }
    paths
}

fn split(path: &str) -> ItemPath {
    path.split("::").map(str::to_owned).collect()
}

fn reachable<'a>(imports: &'a Imports, start: &'a String) -> BTreeSet<&'a String> {
    let (mut seen, mut next) = (BTreeSet::new(), vec![start]);
    while let Some(module) = next.pop() {
        if seen.insert(module) {
            next.extend(imports.get(module).into_iter().flatten());
        }
    }
    seen
}
