//! Removes descriptions from the schemas of Kubernetes' own types. With them, the definition would
//! be too large for `kubectl apply`.

use schemars::Schema;
use schemars::transform::transform_subschemas;

/// Removes the descriptions of all fields inside this one. `kubectl explain pod.spec` shows them,
/// too.
pub(super) fn remove_inner_descriptions(schema: &mut Schema) {
    let mut remove = |inner: &mut Schema| {
        inner.remove("description");
        remove_inner_descriptions(inner);
    };
    transform_subschemas(&mut remove, schema);
}
