//! Authenticates requests. Extractors return the application that a request is for; handlers get a
//! `TenantId` only from here, so none of them can skip authentication. Then the request is admitted
//! for its caller, and counts against the rate limits.
//!
//! Users can access only the routes whose handlers ask for a `ChatRequest`, a `UserRequest` or a
//! `CallerRequest`. To them, everything else looks as if it did not exist. `host_and_origin`
//! protects a server without keys.

use super::path::{CHAT, TOKEN, path_numbers, path_parameter};
use crate::context::RequestContext;
use crate::credentials::{AccessCheck, Authorization, ParsedCredential, check_not_erased};
use crate::description::{Credentials, Describe, RouteDescription};
use crate::error::HttpProblem;
use crate::limits;
use crate::request::path::UserName;
use crate::state::ApiState;
use admission::Requester;
use axum::extract::FromRequestParts;
use http::Uri;
use http::request::Parts;
use model::command::Origin;
use model::error::Error;
use model::user_tokens::Issuer;
use model::{Access, IdempotencyKey, KeyId, Membership, TenantId, User, UserId};
use ops::{Action, Actor, Caller, Credential};
use process::settings::Auth;
use serde_json::json;
use std::sync::Arc;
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
    /// That of the user in the chat of a `ChatRequest`.
    membership: Option<Membership>,
    authorization: Authorization,
    /// The path and query as the client sent them.
    pub(crate) uri: Uri,
    context: Arc<RequestContext>,
}

impl TenantRequest {
    pub(crate) fn actor(&self) -> Actor<'_> {
        match &self.user {
            Some(user) => Actor::User(user, self.membership),
            None => Actor::Application(self.access),
        }
    }

    pub(crate) fn origin(&self) -> Origin {
        self.context.origin()
    }

    /// The credential of this request, as the issuer of a token.
    pub(crate) fn issuer(&self, auth: &Auth) -> Issuer<'_> {
        match (self.key, auth, self.authorization.bearer()) {
            (Some(id), ..) => Issuer::Key(id),
            (None, Auth::Keys { .. }, Some(sent)) => Issuer::AdminKey(sent),
            (None, ..) => Issuer::Anyone,
        }
    }

    /// What an open stream has to check again and again.
    pub(crate) fn into_access_check(self) -> AccessCheck {
        AccessCheck {
            authorization: self.authorization,
            token: self.token,
            chat: None,
        }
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

/// Like `TenantRequest`, but also from users. The handler passes on their `actor` or name.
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
        let CallerRequest(mut request) = CallerRequest::from_request_parts(parts, api).await?;
        if let Some(user) = &request.user {
            let [chat] = path_numbers(parts, [CHAT]).await?;
            let membership = api.ops.authorize_chat(request.id, user, chat).await?;
            request.membership = Some(membership);
            request.context.record(|record| {
                if let Some(access_check) = &mut record.access_check {
                    access_check.chat = Some((chat, membership.role));
                }
            });
        }
        Ok(Self(request))
    }
}

impl Describe for ChatRequest {
    fn describe(route: &mut RouteDescription) {
        CallerRequest::describe(route);
    }
}

/// A request for what belongs to the user in the path, also from that user.
pub(crate) struct UserRequest(pub(crate) TenantRequest, pub(crate) User);

impl FromRequestParts<Arc<ApiState>> for UserRequest {
    type Rejection = HttpProblem;

    async fn from_request_parts(
        parts: &mut Parts,
        api: &Arc<ApiState>,
    ) -> Result<Self, HttpProblem> {
        let CallerRequest(request) = CallerRequest::from_request_parts(parts, api).await?;
        let UserName(user) = UserName::from_request_parts(parts, api).await?;
        request.actor().check(Action::SeeUser(&user))?;
        Ok(Self(request, user))
    }
}

impl Describe for UserRequest {
    fn describe(route: &mut RouteDescription) {
        CallerRequest::describe(route);
        UserName::describe(route);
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
        let (context, sent) = (RequestContext::of(parts), Authorization::of(&parts.headers));
        let requester = match sent.credential(&api.settings.auth) {
            Credential::Open | Credential::Admin => Some(Requester::ADMINISTRATOR),
            key @ Credential::Key(sent) => match api.known_keys.get(sent) {
                Some((app, token)) => {
                    let caller = look_up(api, &context, &token, key, None).await;
                    caller.ok().map(|_| Requester::of(app, None))
                }
                None => None,
            },
            Credential::IssuedBy(_) | Credential::Missing => {
                return Err(api
                    .auth_failures
                    .refuse(context.client, None, Error::Unauthenticated));
            }
        };
        match requester {
            Some(requester) => context.admit(api, requester)?,
            None => {
                let anonymous = Requester::anonymous(context.client);
                context.work.set_requester(anonymous);
                let permit = api.pools.anonymous_bodies.try_acquire(1)?;
                context.record(|record| record.permit = Some(permit));
            }
        }
        Ok(Self(parts.clone()))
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
    request.actor().check(Action::Manage)?;
    Ok(request)
}

/// Authenticates the request for the application `token`, admits it, and counts it against the rate
/// limits. A key with read access allows only safe methods (RFC 9110, 9.2.1).
async fn authenticate(
    api: &ApiState,
    parts: &Parts,
    token: String,
) -> Result<TenantRequest, HttpProblem> {
    let (context, authorization) = (RequestContext::of(parts), Authorization::of(&parts.headers));
    let refuse = |error| {
        api.auth_failures
            .refuse(context.client, authorization.bearer(), error)
    };
    let parsed = authorization.parse(api, &token).map_err(refuse)?;
    let user_id = parsed
        .user
        .as_ref()
        .map(|(user, _)| UserId::of(&token, user.as_str()));
    context.record(|record| (record.key, record.user) = (parsed.key_id(), user_id));
    let ParsedCredential { credential, user } = parsed;
    let caller = look_up(api, &context, &token, credential, user_id).await;
    let caller = caller.map_err(refuse)?;
    let app = caller.tenant.app();
    let access_check = AccessCheck {
        authorization: authorization.clone(),
        token: token.clone(),
        chat: None,
    };
    context.record(|record| (record.tenant, record.access_check) = (Some(app), Some(access_check)));
    if user.is_none() && matches!(credential, Credential::Admin) {
        // Otherwise a stolen key could use up the share that is needed to revoke it.
        context.admit(api, Requester::ADMINISTRATOR)?;
    } else {
        context.admit(api, Requester::of(app, user_id))?;
        limits::count(api, &context, &caller, user_id).await?;
    }
    if let Some((user, issued_at)) = &user {
        check_not_erased(api, &caller, user, *issued_at).await?;
    }
    let request = TenantRequest {
        id: caller.tenant,
        token,
        user: user.map(|(user, _)| user),
        key: caller.key,
        access: caller.access,
        membership: None,
        authorization,
        uri: parts.uri.clone(),
        context,
    };
    if !parts.method.is_safe() {
        request.actor().check(Action::Write)?;
    }
    Ok(request)
}

/// Looks up a credential. That counts for the client's address only if the credential was never
/// seen to be valid, because many clients can have the same address.
async fn look_up(
    api: &ApiState,
    context: &RequestContext,
    token: &str,
    credential: Credential<'_>,
    user: Option<UserId>,
) -> Result<Caller, Error> {
    let known = match credential {
        Credential::Key(key) => api.known_keys.get(key).filter(|(_, of)| **of == *token),
        _ => None,
    };
    let requester = match (user, &known, credential) {
        (Some(user), ..) => Requester::with_token(user),
        (None, Some((app, _)), _) => Requester::of(*app, None),
        (None, None, Credential::Admin) => Requester::ADMINISTRATOR,
        (None, None, _) => Requester::anonymous(context.client),
    };
    context.work.set_requester(requester);
    let _permit = api.pools.authentications.try_acquire(1)?;
    let caller = api.ops.authenticate(token, credential).await;
    if let Credential::Key(key) = credential {
        match (&caller, known) {
            (Ok(caller), None) => api
                .known_keys
                .set(key, Some((caller.tenant.app(), token.into()))),
            (Err(Error::Unauthenticated), Some(_)) => api.known_keys.set(key, None),
            _ => {}
        }
    }
    caller
}

/// A request by an administrator, or any request if the server runs without keys.
pub(crate) struct Admin;

impl FromRequestParts<Arc<ApiState>> for Admin {
    type Rejection = HttpProblem;

    async fn from_request_parts(
        parts: &mut Parts,
        api: &Arc<ApiState>,
    ) -> Result<Self, HttpProblem> {
        let (context, sent) = (RequestContext::of(parts), Authorization::of(&parts.headers));
        require_admin(&api.settings.auth, &sent)
            .map_err(|error| api.auth_failures.refuse(context.client, None, error))?;
        context.admit(api, Requester::ADMINISTRATOR)?;
        Ok(Self)
    }
}

impl Describe for Admin {
    fn describe(route: &mut RouteDescription) {
        route.accept(Credentials::AdminKey);
    }
}

/// Accepts only administrators. An application's key or a user's token, valid or not, is
/// `Forbidden`; any other key is `Unauthenticated`.
fn require_admin(auth: &Auth, sent: &Authorization) -> Result<(), Error> {
    if sent.user_token().is_some() {
        return Err(Error::Forbidden(
            "this needs the admin key, not the token of a user",
        ));
    }
    match sent.credential(auth) {
        Credential::Open | Credential::Admin => Ok(()),
        Credential::Key(sent) if sent.starts_with("cs_") => Err(Error::Forbidden(
            "this needs the admin key, not an application's key",
        )),
        Credential::Key(_) | Credential::IssuedBy(_) | Credential::Missing => {
            Err(Error::Unauthenticated)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::header::AUTHORIZATION;

    #[test]
    fn only_an_admin_key_as_the_only_bearer_token_opens_the_routes_of_administrators() {
        let two_keys = Auth::Keys {
            admin_keys: vec!["old-key".into(), "new-key".into()],
        };
        let no_key = Auth::Keys {
            admin_keys: Vec::new(),
        };
        let user = "Bearer eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.e30.x";
        for (auth, sent, expected) in [
            (&two_keys, &["Bearer old-key"][..], "ok"),
            (&two_keys, &["bearer new-key"], "ok"),
            (&two_keys, &["Basic old-key"], "unauthenticated"),
            (&two_keys, &["old-key"], "unauthenticated"),
            (&two_keys, &["Bearer "], "unauthenticated"),
            (&two_keys, &["Bearer x"], "unauthenticated"),
            (&two_keys, &[], "unauthenticated"),
            (
                &two_keys,
                &["Bearer old-key", "Bearer cs_x"],
                "unauthenticated",
            ),
            (&two_keys, &["Bearer cs_x"], "forbidden"),
            (&two_keys, &[user], "forbidden"),
            (&no_key, &["Bearer old-key"], "unauthenticated"),
            (&Auth::None, &[], "ok"),
            (&Auth::None, &[user], "forbidden"),
        ] {
            let headers = sent
                .iter()
                .map(|value| (AUTHORIZATION, value.parse().unwrap()));
            let refused = require_admin(auth, &Authorization::of(&headers.collect())).err();
            assert_eq!(
                refused.map_or("ok", |error| error.kind()),
                expected,
                "{sent:?}"
            );
        }
    }
}
