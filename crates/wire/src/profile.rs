//! The profiles of users.

use crate::Json;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How a user is shown. A user without a profile has null in all other fields.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Profile {
    pub user: String,
    pub name: Option<String>,
    /// Where the picture is, usually a URL.
    pub image: Option<String>,
    #[cfg_attr(feature = "schema", schema(value_type = Option<Map<String, Value>>))]
    pub metadata: Option<Json>,
}

impl From<(model::User, model::Profile)> for Profile {
    fn from((user, profile): (model::User, model::Profile)) -> Self {
        let model::Profile {
            name,
            image,
            metadata,
        } = profile;
        Self {
            user: user.into(),
            name: name.map(String::from),
            image: image.map(String::from),
            metadata: metadata.map(Json::from),
        }
    }
}

/// The users that are named here and have a profile, by their ids.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Users(pub BTreeMap<String, ShortProfile>);

#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ShortProfile {
    pub name: Option<String>,
    pub image: Option<String>,
}

impl FromIterator<(model::User, model::Profile)> for Users {
    fn from_iter<I: IntoIterator<Item = (model::User, model::Profile)>>(profiles: I) -> Self {
        let short = |Profile {
                         user, name, image, ..
                     }| (user, ShortProfile { name, image });
        Self(profiles.into_iter().map(Profile::from).map(short).collect())
    }
}

/// The fields of a profile to change. `null` removes one.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct ProfileEdit {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<Option<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<Option<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Json>,
}
