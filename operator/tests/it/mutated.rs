//! Resources from files, which no API server has checked: every resource that can be read can also
//! be written, validated and built.

use crate::samples::{FULL, TEN_LINES, without_cluster};
use model::testing::mutated;
use operator::build::build;
use operator::manifest;
use operator::validate::validate;
use proptest::prelude::*;

proptest! {
    // A quarter of the usual cases, because one of them builds all objects.
    #![proptest_config(ProptestConfig::with_cases(ProptestConfig::default().cases / 4))]

    #[test]
    fn any_file_is_refused_or_its_systems_can_be_written_and_built(
        text in mutated(vec![FULL.into(), TEN_LINES.into()])
    ) {
        let Ok(resources) = manifest::read(&String::from_utf8_lossy(&text)) else {
            return Ok(());
        };
        for resource in resources {
            let written = manifest::document(&resource);
            let read = manifest::read(&written).map_err(|error| error.to_string());
            prop_assert_eq!(read.as_deref(), Ok(&[resource.clone()][..]), "{}", written);
            if let Ok(system) = validate(&resource, &without_cluster()) {
                for object in build(&system).documents() {
                    let written = manifest::document(&object);
                    let read = serde_saphyr::from_str::<serde_json::Value>(&written);
                    prop_assert_eq!(read.ok(), Some(object), "{}", written);
                }
            }
        }
    }
}
