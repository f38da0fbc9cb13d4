//! Verifies the credential of a request, at its beginning and again while it lasts.
//!
//! Only admin keys, which are a setting, are verified here. `Ops::authenticate` verifies the keys
//! of applications, and `SigningKeys` the tokens of users.

use crate::error::HttpProblem;
use crate::state::ApiState;
use admission::{Requester, Work};
use http::{HeaderMap, HeaderValue, header};
use model::error::{Error, InvalidUserToken, Result};
use model::user_tokens::{VerifiedToken, is_user_token};
use model::{KeyId, Millis, Number, Role, User, clock};
use ops::{Caller, Credential};
use process::settings::Auth;
use secrecy::{ExposeSecret, SecretString};
use std::time::Duration;
use subtle::ConstantTimeEq;
use wire::ProblemType::{Forbidden, NotFound, Unauthenticated};

/// How old a look-up may be for a check that is repeated.
pub(crate) const MAX_LOOK_UP_AGE: Duration = Duration::from_millis(500);

/// The header `Authorization`. `None` also if there are two, because either could be the intended
/// one.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Authorization(Option<HeaderValue>);

/// Who a request is from, as far as is known without a look-up.
pub(crate) struct ParsedCredential<'a> {
    pub(crate) credential: Credential<'a>,
    /// With the time at which the token was issued.
    pub(crate) user: Option<(User, Millis)>,
}

/// The access that a request was given. It can end while the request lasts.
#[derive(Clone, Debug)]
pub(crate) struct AccessCheck {
    pub(crate) authorization: Authorization,
    /// That of the application.
    pub(crate) token: String,
    /// The chat of which the user has to be a member, and with which role.
    pub(crate) chat: Option<(Number, Role)>,
}

impl Authorization {
    pub(crate) fn of(headers: &HeaderMap) -> Self {
        let mut values = headers.get_all(header::AUTHORIZATION).iter();
        let mut only = values.next().filter(|_| values.next().is_none()).cloned();
        // So that `Debug` hides it.
        only.iter_mut().for_each(|value| value.set_sensitive(true));
        Self(only)
    }

    /// The bearer token (RFC 6750, 2.1).
    pub(crate) fn bearer(&self) -> Option<&str> {
        let (scheme, token) = self.0.as_ref()?.to_str().ok()?.split_once(' ')?;
        let token = token.trim();
        (scheme.eq_ignore_ascii_case("bearer") && !token.is_empty()).then_some(token)
    }

    /// The token of a user, valid or not. It restricts the request, even if no credential is
    /// required.
    pub(crate) fn user_token(&self) -> Option<&str> {
        self.bearer().filter(|sent| is_user_token(sent))
    }

    /// What was sent, if it is taken for a key.
    pub(crate) fn credential(&self, auth: &Auth) -> Credential<'_> {
        match (auth, self.bearer()) {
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

    /// Fails for the token of a user that is not valid for the application `token`. For a valid
    /// one, the credential is the one that has issued it, which may have ended since.
    pub(crate) fn parse(&self, api: &ApiState, token: &str) -> Result<ParsedCredential<'_>> {
        let settings = &api.settings;
        let Some(sent) = self.user_token() else {
            let credential = self.credential(&settings.auth);
            return Ok(ParsedCredential {
                credential,
                user: None,
            });
        };
        let (admin_keys, without_key) = match &settings.auth {
            Auth::Keys { admin_keys } => (Some(&admin_keys[..]), Credential::Admin),
            Auth::None => (None, Credential::Open),
        };
        let VerifiedToken {
            user,
            issued_at,
            key,
        } = settings
            .signing_keys
            .verify(sent, token, admin_keys, clock::now())?;
        Ok(ParsedCredential {
            credential: key.map_or(without_key, Credential::IssuedBy),
            user: Some((user, issued_at)),
        })
    }
}

impl ParsedCredential<'_> {
    /// The id of the key that was sent or has issued the token, whether it is valid or not.
    pub(crate) fn key_id(&self) -> Option<KeyId> {
        match self.credential {
            Credential::Key(sent) => KeyId::parse(sent.strip_prefix("cs_")?.split('_').next()?),
            Credential::IssuedBy(id) => Some(id),
            Credential::Open | Credential::Admin | Credential::Missing => None,
        }
    }
}

impl AccessCheck {
    /// Fails if the access had ended `max_age` ago. It lasts while that cannot be checked.
    pub(crate) async fn check(&self, api: &ApiState, max_age: Duration) -> Result<(), HttpProblem> {
        let checking = async {
            let ParsedCredential { credential, user } =
                self.authorization.parse(api, &self.token)?;
            let look_up = async || Ok(api.ops.authenticate(&self.token, credential).await?);
            let recent = api.recent_look_ups.get(&self.token, credential, max_age);
            let caller = recent.get_or_init(look_up).await.clone()?;
            if let Some((user, issued_at)) = &user {
                check_not_erased(api, &caller, user, *issued_at).await?;
            }
            if let (Some((user, _)), Some((chat, role))) = (&user, self.chat)
                && api
                    .ops
                    .authorize_chat(caller.tenant, user, chat)
                    .await?
                    .role
                    != role
            {
                return Err(Error::Forbidden(
                    "the role of the user has changed during the request; send it again",
                )
                .into());
            }
            Ok::<_, HttpProblem>(())
        };
        // Otherwise a caller could prevent the check by using up its share.
        match Work::of(Requester::SYSTEM).run(checking).await {
            Err(ended) if matches!(ended.problem_type, Unauthenticated | Forbidden | NotFound) => {
                Err(ended)
            }
            _ => Ok(()),
        }
    }
}

/// Fails if the user was erased after the token was issued. Only a token that is older than the
/// last erasure in its application needs a look-up, and only one.
pub(crate) async fn check_not_erased(
    api: &ApiState,
    caller: &Caller,
    user: &User,
    issued_at: Millis,
) -> Result<()> {
    // `issued_at` is rounded down to a second.
    let is_before = |erased_at: Millis| issued_at.plus(1_000) <= erased_at;
    let check = (caller.tenant, caller.erased_at, user, issued_at);
    if !is_before(caller.erased_at) || api.not_erased.get(check).is_some() {
        return Ok(());
    }
    if api
        .ops
        .erasure(caller.tenant, user)
        .await?
        .is_some_and(|erasure| is_before(erasure.erased_at))
    {
        return Err(InvalidUserToken::UserErased.into());
    }
    api.not_erased.set(check, Some(()));
    Ok(())
}

/// Compares in constant time, so that the duration does not reveal how much of the key is correct.
fn is_same_key(key: &SecretString, sent: &str) -> bool {
    key.expose_secret().as_bytes().ct_eq(sent.as_bytes()).into()
}
