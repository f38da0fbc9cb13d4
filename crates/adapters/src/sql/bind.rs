//! Binds values of the model to the parameters of a statement.
//!
//! A key binds its columns in order, and a tuple or slice its items. The trait is not that of sqlx,
//! which only `model` could implement for these types, and `model` knows no driver.

use super::decode::{counted_columns, scope_columns, state_code};
use super::driver::Parameters;
use model::rates::Rates;
use model::rows::{Count, CountKey};
use model::{
    AppId, Author, ChatKey, Content, Emoji, ExternalKey, FileKey, Files, Fingerprint, Image, KeyId,
    MessageKey, Metadata, Millis, Name, Number, Quota, Reaction, RetentionDays, Rev, Role, Scope,
    State, TenantId, Token, Uid, User,
};

pub(super) trait Bind {
    fn bind_to(&self, parameters: Parameters) -> Parameters;

    fn parameters(&self) -> Parameters {
        self.bind_to(Parameters::default())
    }
}

/// Implements `Bind` for types of one column and for their options, given what SQL stores.
macro_rules! stored_as {
    ($($type:ty: |$value:ident| $stored:expr;)*) => {$(
        impl Bind for $type {
            fn bind_to(&self, parameters: Parameters) -> Parameters {
                let $value = self;
                parameters.bind($stored)
            }
        }

        impl Bind for Option<$type> {
            fn bind_to(&self, parameters: Parameters) -> Parameters {
                parameters.bind(self.as_ref().map(|$value| $stored))
            }
        }
    )*};
}

stored_as! {
    i64: |value| *value;
    u32: |value| i64::from(*value);
    // SQL integers are signed. Clamping is safe, because all numbers are below `i64::MAX`.
    u64: |value| i64::try_from(*value).unwrap_or(i64::MAX);
    bool: |flag| i64::from(*flag);
    String: |text| text.clone();
    [u8; 32]: |bytes| bytes.to_vec();
    AppId: |app| app.get();
    TenantId: |tenant| tenant.app().get();
    Token: |token| token.as_str().to_owned();
    KeyId: |id| id.to_string();
    Number: |number| number.as_i64();
    Rev: |rev| rev.as_i64();
    RetentionDays: |days| i64::from(days.get());
    Rates: |rates| rates.to_string();
    Millis: |moment| moment.get();
    State: |state| state_code(*state);
    Uid: |uid| uid.as_bytes().to_vec();
    Fingerprint: |fingerprint| fingerprint.as_bytes().to_vec();
    Name: |name| name.as_str().to_owned();
    Author: |author| author.as_str().to_owned();
    User: |user| user.as_str().to_owned();
    ExternalKey: |key| key.as_str().to_owned();
    Emoji: |emoji| emoji.as_str().to_owned();
    Role: |role| role.as_str().to_owned();
    Image: |image| image.as_str().to_owned();
    Files: |files| files.as_str().to_owned();
    Content: |content| content.as_str().to_owned();
    Metadata: |metadata| metadata.as_str().to_owned();
}

impl Bind for str {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        parameters.bind(self.to_owned())
    }
}

impl Bind for ChatKey {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        (self.app, self.number).bind_to(parameters)
    }
}

impl Bind for FileKey {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        (self.app, self.id).bind_to(parameters)
    }
}

impl Bind for MessageKey {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        (self.chat, self.number).bind_to(parameters)
    }
}

/// In the order of the primary key.
impl Bind for Reaction {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        (&self.user, &self.emoji).bind_to(parameters)
    }
}

impl Bind for Scope {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        scope_columns(*self)[..].bind_to(parameters)
    }
}

impl Bind for Parameters {
    fn bind_to(&self, mut parameters: Parameters) -> Parameters {
        parameters.0.extend_from_slice(&self.0);
        parameters
    }
}

impl Bind for CountKey {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        counted_columns(*self).bind_to(parameters)
    }
}

impl Bind for Quota {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        (self.chats, self.messages, self.bytes).bind_to(parameters)
    }
}

impl Bind for Count {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        (self.n, self.bytes).bind_to(parameters)
    }
}

impl<T: Bind + ?Sized> Bind for &T {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        T::bind_to(self, parameters)
    }
}

impl<T: Bind> Bind for [T] {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        self.iter()
            .fold(parameters, |parameters, item| item.bind_to(parameters))
    }
}

impl<T: Bind> Bind for Vec<T> {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        self[..].bind_to(parameters)
    }
}

impl Bind for () {
    fn bind_to(&self, parameters: Parameters) -> Parameters {
        parameters
    }
}

/// Implements `Bind` for the tuple of these types, and for all shorter ones.
macro_rules! tuples {
    () => {};
    ($first:ident $($rest:ident)*) => {
        impl<$first: Bind, $($rest: Bind),*> Bind for ($first, $($rest),*) {
            fn bind_to(&self, parameters: Parameters) -> Parameters {
                #[expect(non_snake_case, reason = "the values are named after their types")]
                let ($first, $($rest),*) = self;
                ($($rest,)*).bind_to($first.bind_to(parameters))
            }
        }
        tuples!($($rest)*);
    };
}

tuples!(A B C D E F G);
