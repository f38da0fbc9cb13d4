//! Lets the API server check quantities such as `128Mi`. The schemas of Kubernetes' own types
//! accept any text for them, so a wrong one would be refused only in a child, and without the name
//! of its field.

use schemars::Schema;
use serde_json::Value;

/// <https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/>, without a
/// sign.
const QUANTITY: &str = r"^([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][-+]?[0-9]+)?$";
/// The only fields that are a number or a text and no quantity.
const OTHER_FIELDS: [&str; 2] = ["port", "maxUnavailable"];

/// Adds the pattern to every quantity inside the schema.
pub(super) fn restrict_quantities(schema: &mut Schema) {
    for (name, inner) in schema.as_object_mut().into_iter().flatten() {
        restrict(name, inner);
    }
}

fn restrict(name: &str, schema: &mut Value) {
    let Value::Object(keywords) = schema else {
        return;
    };
    if keywords.contains_key("x-kubernetes-int-or-string") && !OTHER_FIELDS.contains(&name) {
        keywords.insert("pattern".to_owned(), QUANTITY.into());
        keywords.insert("minimum".to_owned(), 0.into());
        if name == "additionalProperties" {
            // Replaces two pages about the format.
            let description = "A quantity, such as 100m, 2, 128Mi or 1Gi.";
            keywords.insert("description".to_owned(), description.into());
        }
    }
    for (name, inner) in keywords {
        restrict(name, inner);
    }
}
