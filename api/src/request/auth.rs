//! Authenticates requests. Extractors return the application that a request is for; handlers get a
//! `TenantId` only from here, so none of them can skip authentication. Then the request counts
//! against the rate limits of the application, or of the user.
//!
//! Users can access only the routes whose handlers ask for a `ChatRequest` or a `CallerRequest`. To
//! them, everything else looks as if it did not exist.
//!
//! Only admin keys, which are a setting, are verified here. `Ops::authenticate` verifies the keys
//! of applications, and `SigningKeys` the tokens of users. `host_and_origin` protects a server
//! without keys.

use super::path::{CHAT, TOKEN, path_numbers, path_parameter};
use crate::context::RequestContext;
use crate::description::{Credentials, Describe, RouteDescription};
use crate::error::HttpProblem;
use crate::limits::{self, RateLimitKey};
use crate::state::ApiState;
use axum::extract::FromRequestParts;
use futures::TryFutureExt;
use http::request::Parts;
use http::{HeaderMap, Uri, header};
use model::command::Origin;
use model::error::Error;
use model::user_tokens::is_user_token;
use model::{Access, IdempotencyKey, KeyId, TenantId, User, clock};
use ops::{Action, Caller, Credential, Role};
use process::settings::Auth;
use secrecy::{ExposeSecret, SecretString};
use serde_json::json;
use std::sync::Arc;
use subtle::ConstantTimeEq;
use wire::ProblemType;

/// An authenticated request for an application or something inside it. As an extractor, it refuses
/// users.
pub(crate) struct TenantRequest {
    pub(crate) id: TenantId,
    pub(crate) token: String,
    /// The user who has sent the request. `None`: the application itself, or an administrator.
    pub(crate) user: Option<User>,
    /// The application's key that was sent.
    pub(crate) key: Option<KeyId>,
    access: Access,
    /// The path and query as the client sent them.
    pub(crate) uri: Uri,
    context: Arc<RequestContext>,
}

impl TenantRequest {
    pub(crate) fn role(&self) -> Role<'_> {
        let application = Role::Application(self.access);
        self.user.as_ref().map_or(application, Role::User)
    }

    pub(crate) fn origin(&self) -> Origin {
        self.context.origin()
    }

    /// The idempotency key as that of the user, if the request has one: others may send the same
    /// key.
    pub(crate) fn own_key(&self, key: Option<IdempotencyKey>) -> Option<IdempotencyKey> {
        match &self.user {
            Some(user) => key.map(|key| key.of_user(user)),
            None => key,
        }
    }
}

impl FromRequestParts<Arc<ApiState>> for TenantRequest {
    type Rejection = HttpProblem;

    async fn from_request_parts(
        parts: &mut Parts,
        api: &Arc<ApiState>,
    ) -> Result<Self, HttpProblem> {
        let token = path_parameter(parts, TOKEN).await?;
        authenticate_application(api, parts, token).await
    }
}

impl Describe for TenantRequest {
    fn describe(route: &mut RouteDescription) {
        CallerRequest::describe(route);
        route.accept(Credentials::ApplicationKey);
    }
}

/// Like `TenantRequest`, but also from users. The handler passes on their `role` or name.
pub(crate) struct CallerRequest(pub(crate) TenantRequest);

impl FromRequestParts<Arc<ApiState>> for CallerRequest {
    type Rejection = HttpProblem;

    async fn from_request_parts(
        parts: &mut Parts,
        api: &Arc<ApiState>,
    ) -> Result<Self, HttpProblem> {
        let token = path_parameter(parts, TOKEN).await?;
        authenticate(api, parts, token).await.map(Self)
    }
}

impl Describe for CallerRequest {
    fn describe(route: &mut RouteDescription) {
        route.accept(Credentials::UserToken);
        route.add_path_parameter(TOKEN, "The application.", json!({ "type": "string" }));
        route.add_problems(&[ProblemType::NotFound, ProblemType::Gone]);
    }
}

/// A request for a chat or something inside it, also from users who are members of the chat.
pub(crate) struct ChatRequest(pub(crate) TenantRequest);

impl FromRequestParts<Arc<ApiState>> for ChatRequest {
    type Rejection = HttpProblem;

    async fn from_request_parts(
        parts: &mut Parts,
        api: &Arc<ApiState>,
    ) -> Result<Self, HttpProblem> {
        let CallerRequest(request) = CallerRequest::from_request_parts(parts, api).await?;
        if request.user.is_some() {
            let [chat] = path_numbers(parts, [CHAT]).await?;
            api.ops
                .authorize_chat(request.id, request.role(), chat)
                .await?;
        }
        Ok(Self(request))
    }
}

impl Describe for ChatRequest {
    fn describe(route: &mut RouteDescription) {
        CallerRequest::describe(route);
    }
}

/// A request that names its application and chat in the body, so it is authenticated after the body
/// is parsed. If keys are required, a request without any credential is refused before its body is
/// read.
pub(crate) struct UnauthenticatedRequest(Parts);

impl FromRequestParts<Arc<ApiState>> for UnauthenticatedRequest {
    type Rejection = HttpProblem;

    async fn from_request_parts(
        parts: &mut Parts,
        api: &Arc<ApiState>,
    ) -> Result<Self, HttpProblem> {
        match credential(&api.settings.auth, &parts.headers) {
            Credential::Missing => Err(HttpProblem::unauthenticated()),
            Credential::Open | Credential::Admin | Credential::Key(_) | Credential::IssuedBy(_) => {
                Ok(Self(parts.clone()))
            }
        }
    }
}

impl Describe for UnauthenticatedRequest {
    fn describe(route: &mut RouteDescription) {
        route.accept(Credentials::ApplicationKey);
        route.add_problems(&[
            ProblemType::NotFound,
            ProblemType::Gone,
            ProblemType::NotYetStored,
        ]);
    }
}

impl UnauthenticatedRequest {
    /// Authenticates the request for the application `token`. Refuses users.
    pub(crate) async fn authenticate(
        &self,
        api: &ApiState,
        token: &str,
    ) -> Result<TenantRequest, HttpProblem> {
        authenticate_application(api, &self.0, token.to_owned()).await
    }
}

/// Like `authenticate`, but refuses users.
async fn authenticate_application(
    api: &ApiState,
    parts: &Parts,
    token: String,
) -> Result<TenantRequest, HttpProblem> {
    let request = authenticate(api, parts, token).await?;
    request.role().check(Action::Manage)?;
    Ok(request)
}

/// Authenticates the request for the application `token`, then counts it against the rate limits of
/// the application or the user. A key with read access allows only safe methods (RFC 9110, 9.2.1).
async fn authenticate(
    api: &ApiState,
    parts: &Parts,
    token: String,
) -> Result<TenantRequest, HttpProblem> {
    let context = RequestContext::of(parts);
    let authentication = verify(api, &parts.headers, &token).map_err(HttpProblem::from);
    let (caller, user) = api
        .auth_failures
        .limit(context.client, &parts.headers, authentication)
        .await?;
    let app = caller.tenant.app();
    context.record(|record| {
        record.tenant = Some(app);
        record.key = caller.key;
    });
    let limited = match &user {
        Some(user) => RateLimitKey::User(app, user),
        None => RateLimitKey::Application(app),
    };
    limits::count(api, &context, limited).await?;
    let request = TenantRequest {
        id: caller.tenant,
        token,
        user,
        key: caller.key,
        access: caller.access,
        uri: parts.uri.clone(),
        context,
    };
    if !parts.method.is_safe() {
        request.role().check(Action::Write)?;
    }
    Ok(request)
}

/// Verifies the credentials in these headers for the application `token`.
pub(crate) async fn verify(
    api: &ApiState,
    headers: &HeaderMap,
    token: &str,
) -> Result<(Caller, Option<User>), Error> {
    let Some(sent) = user_token(headers) else {
        let credential = credential(&api.settings.auth, headers);
        return Ok((api.ops.authenticate(token, credential).await?, None));
    };
    let verified = api.settings.signing_keys.verify(sent, token, clock::now());
    let (user, issuer) = verified?;
    // Since the token was signed, the application may have been deleted, or the key revoked that
    // issued it.
    let credential = issuer.map_or(Credential::Open, Credential::IssuedBy);
    let caller = api.ops.authenticate(token, credential).await?;
    Ok((caller, Some(user)))
}

/// A request by an administrator, or any request if the server runs without keys.
pub(crate) struct Admin;

impl FromRequestParts<Arc<ApiState>> for Admin {
    type Rejection = HttpProblem;

    async fn from_request_parts(
        parts: &mut Parts,
        api: &Arc<ApiState>,
    ) -> Result<Self, HttpProblem> {
        let headers = &parts.headers;
        let authentication = async { require_admin(&api.settings.auth, headers) };
        let client = RequestContext::of(parts).client;
        api.auth_failures
            .limit(client, headers, authentication)
            .await?;
        Ok(Self)
    }
}

impl Describe for Admin {
    fn describe(route: &mut RouteDescription) {
        route.accept(Credentials::AdminKey);
    }
}

/// The credential that was sent with the request.
fn credential<'a>(auth: &Auth, headers: &'a HeaderMap) -> Credential<'a> {
    match (auth, bearer(headers)) {
        (Auth::None, _) => Credential::Open,
        (Auth::Keys { .. }, None) => Credential::Missing,
        (Auth::Keys { admin_keys }, Some(sent)) => {
            if admin_keys.iter().any(|key| is_same_key(key, sent)) {
                Credential::Admin
            } else {
                Credential::Key(sent)
            }
        }
    }
}

/// The token of a user, valid or not. It restricts the request, even if no credential is required.
fn user_token(headers: &HeaderMap) -> Option<&str> {
    bearer(headers).filter(|sent| is_user_token(sent))
}

/// Compares in constant time, so that the duration does not reveal how much of the key is correct.
fn is_same_key(key: &SecretString, sent: &str) -> bool {
    key.expose_secret().as_bytes().ct_eq(sent.as_bytes()).into()
}

/// Accepts only administrators. An application's key or a user's token, valid or not, is
/// `Forbidden`; any other key is `Unauthenticated`.
fn require_admin(auth: &Auth, headers: &HeaderMap) -> Result<(), HttpProblem> {
    let forbidden = |detail: &str| Err(HttpProblem::new(ProblemType::Forbidden, detail));
    if user_token(headers).is_some() {
        return forbidden("this needs the admin key, not the token of a user");
    }
    match credential(auth, headers) {
        Credential::Open | Credential::Admin => Ok(()),
        Credential::Key(sent) if sent.starts_with("cs_") => {
            forbidden("this needs the admin key, not an application's key")
        }
        Credential::Key(_) | Credential::IssuedBy(_) | Credential::Missing => {
            Err(HttpProblem::unauthenticated())
        }
    }
}

/// The bearer token (RFC 6750, 2.1). `None` if there are two `Authorization` headers, because
/// either could be the intended one.
fn bearer(headers: &HeaderMap) -> Option<&str> {
    let mut values = headers.get_all(header::AUTHORIZATION).iter();
    let (Some(value), None) = (values.next(), values.next()) else {
        return None;
    };
    let (scheme, token) = value.to_str().ok()?.split_once(' ')?;
    let token = token.trim();
    (scheme.eq_ignore_ascii_case("bearer") && !token.is_empty()).then_some(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys() -> Auth {
        Auth::Keys {
            admin_keys: vec!["0123456789abcdef".into(), "fedcba9876543210".into()],
        }
    }

    fn authorization(value: &str) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert(header::AUTHORIZATION, value.parse().unwrap());
        headers
    }

    #[test]
    fn only_a_bearer_token_is_a_credential() {
        for admin_key in ["0123456789abcdef", "fedcba9876543210"] {
            assert!(matches!(
                credential(&keys(), &authorization(&format!("Bearer {admin_key}"))),
                Credential::Admin
            ));
        }
        assert!(matches!(
            credential(&keys(), &authorization("bearer cs_x")),
            Credential::Key("cs_x")
        ));
        for wrong in [
            "Basic 0123456789abcdef",
            "Bearer",
            "Bearer ",
            "0123456789abcdef",
        ] {
            assert!(
                matches!(
                    credential(&keys(), &authorization(wrong)),
                    Credential::Missing
                ),
                "{wrong}"
            );
        }
        let mut twice = authorization("Bearer 0123456789abcdef");
        twice.append(header::AUTHORIZATION, "Bearer cs_x".parse().unwrap());
        assert!(matches!(credential(&keys(), &twice), Credential::Missing));
    }

    #[test]
    fn an_application_key_is_forbidden_on_admin_routes() {
        assert_eq!(
            require_admin(&keys(), &authorization("Bearer cs_x"))
                .unwrap_err()
                .problem_type,
            ProblemType::Forbidden
        );
        assert_eq!(
            require_admin(&keys(), &authorization("Bearer x"))
                .unwrap_err()
                .problem_type,
            ProblemType::Unauthenticated
        );
        assert_eq!(
            require_admin(&keys(), &HeaderMap::new())
                .unwrap_err()
                .problem_type,
            ProblemType::Unauthenticated
        );
        assert!(require_admin(&Auth::None, &HeaderMap::new()).is_ok());
        let user = authorization("Bearer eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.e30.x");
        for auth in [keys(), Auth::None] {
            let refused = require_admin(&auth, &user).unwrap_err();
            assert_eq!(refused.problem_type, ProblemType::Forbidden);
        }
    }

    #[test]
    fn without_an_admin_key_every_credential_is_refused_on_admin_routes() {
        let keys = Auth::Keys {
            admin_keys: Vec::new(),
        };
        for sent in ["Bearer 0123456789abcdef", "Bearer x"] {
            let refused = require_admin(&keys, &authorization(sent)).unwrap_err();
            assert_eq!(refused.problem_type, ProblemType::Unauthenticated, "{sent}");
        }
        assert!(matches!(
            credential(&keys, &authorization("Bearer cs_x")),
            Credential::Key("cs_x")
        ));
    }
}
