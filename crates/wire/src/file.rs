//! Files.

use model::clock;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(as = UploadedFile))]
pub struct File {
    #[cfg_attr(feature = "schema", schema(format = "uuid"))]
    pub id: String,
    pub name: String,
    /// The media type, as the first bytes show it.
    #[serde(rename = "type")]
    pub media_type: String,
    /// In bytes.
    pub size: u64,
    /// Of an image, in pixels; otherwise null.
    pub width: Option<u32>,
    pub height: Option<u32>,
    /// Append it to the address of the server, with its path prefix if it has one. It needs no
    /// credential, and lasts between one and two hours.
    pub url: String,
}

impl From<model::File> for File {
    fn from(file: model::File) -> Self {
        let expires = model::File::url_expiry(clock::now());
        let signature = file.signature(expires);
        let model::File {
            id,
            name,
            media_type,
            size,
            dimensions,
            secret: _,
        } = file;
        let (width, height) = dimensions.unzip();
        Self {
            id: id.to_string(),
            name: name.into(),
            media_type,
            size,
            width,
            height,
            url: format!("/api/v1/files/{id}?expires={expires}&signature={signature}"),
        }
    }
}
