//! Signs the requests to webhooks as in <https://www.standardwebhooks.com>.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use model::WebhookSecret;
use sha2::Sha256;

/// One signature for each secret, separated by spaces.
pub(super) fn signatures(
    secrets: &[WebhookSecret],
    id: &str,
    timestamp_s: i64,
    body: &str,
) -> String {
    let sign = |secret: &WebhookSecret| {
        let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes())
            .expect("HMAC takes keys of any length");
        mac.update(format!("{id}.{timestamp_s}.").as_bytes());
        mac.update(body.as_bytes());
        format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()))
    };
    secrets.iter().map(sign).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Calculated with Python's `hmac`.
    #[test]
    fn a_request_has_a_signature_for_each_secret() {
        let secrets = [[1; 32], [2; 32]].map(WebhookSecret::from_bytes);
        let signed = signatures(&secrets, "msg_1", 1_700_000_000, r#"{"type":"test"}"#);
        assert_eq!(
            signed,
            "v1,loSHt5PT3NebIlL3amewTbSN3chR7ORpR+mc1xB1Lj8= v1,NRmbY2sxFc/FnQem+8omNB+2JvLA26pTkMkknNXd1Dg="
        );
    }
}
