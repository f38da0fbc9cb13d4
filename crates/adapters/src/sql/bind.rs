//! Binds values of the model to the parameters of a statement.
//!
//! A key binds its columns in order, and a tuple or slice its items. The trait is not that of sqlx,
//! which only `model` could implement for these types, and `model` knows no driver.

use super::Query;
use super::decode::state_code;
use model::{AppId, Author, Content, Fingerprint, Metadata, Millis, Name, Number, Rev, State, Uid};

pub(super) trait Bind {
    fn bind_to(&self, query: Query) -> Query;
}

/// Implements `Bind` for types of one column and for their options, given what SQL stores.
macro_rules! stored_as {
    ($($type:ty: |$value:ident| $stored:expr;)*) => {$(
        impl Bind for $type {
            fn bind_to(&self, query: Query) -> Query {
                let $value = self;
                query.bind($stored)
            }
        }

        impl Bind for Option<$type> {
            fn bind_to(&self, query: Query) -> Query {
                query.bind(self.as_ref().map(|$value| $stored))
            }
        }
    )*};
}

stored_as! {
    AppId: |app| app.get();
    Number: |number| number.as_i64();
    Rev: |rev| rev.as_i64();
    Millis: |moment| moment.get();
    State: |state| state_code(*state);
    Uid: |uid| uid.as_bytes().to_vec();
    Fingerprint: |fingerprint| fingerprint.as_bytes().to_vec();
    Name: |name| name.as_str().to_owned();
    Author: |author| author.as_str().to_owned();
    Content: |content| content.as_str().to_owned();
    Metadata: |metadata| metadata.as_str().to_owned();
}

impl<T: Bind + ?Sized> Bind for &T {
    fn bind_to(&self, query: Query) -> Query {
        T::bind_to(self, query)
    }
}

impl<T: Bind> Bind for [T] {
    fn bind_to(&self, query: Query) -> Query {
        self.iter().fold(query, |query, item| item.bind_to(query))
    }
}
