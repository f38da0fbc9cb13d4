//! Comments are no wider than the code. rustfmt does not wrap them.

use crate::repository::{read, sources};

/// Doc comments in these directories become descriptions in the OpenAPI document or in the
/// definitions of the resources, with their line breaks.
const PUBLISHED: [&str; 3] = ["api/src/", "crates/wire/src/", "operator/src/crd"];

#[test]
fn comments_have_at_most_100_columns() {
    let mut wide = Vec::new();
    for file in sources("") {
        let is_published = PUBLISHED.iter().any(|prefix| file.starts_with(prefix));
        for (number, line) in (1..).zip(read(&file).lines()) {
            let text = line.trim_start();
            let is_checked = text.starts_with("//") && !(is_published && text.starts_with("///"));
            // A link cannot be wrapped.
            if is_checked && line.chars().count() > 100 && !text.contains("://") {
                wide.push(format!("{file}:{number}"));
            }
        }
    }
    assert!(wide.is_empty(), "wrap these comments: {wide:#?}");
}
