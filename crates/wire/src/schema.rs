//! The schemas that utoipa cannot derive: numbers of chats and messages, and lists.

use crate::Cursor;
use crate::list::List;
use model::Number;
use std::borrow::Cow;
use utoipa::openapi::schema::{SchemaType, Type};
use utoipa::openapi::{Array, KnownFormat, ObjectBuilder, Ref, RefOr, Schema, SchemaFormat};
use utoipa::{PartialSchema, ToSchema};

const NEXT: &str = "`after` of the next page; null on the last page.";

pub(crate) fn number() -> ObjectBuilder {
    ObjectBuilder::new()
        .schema_type(Type::Integer)
        .format(Some(SchemaFormat::KnownFormat(KnownFormat::Int64)))
        .minimum(Some(1))
        .maximum(Some(Number::MAX.get()))
}

pub(crate) fn maybe_number() -> ObjectBuilder {
    number().schema_type(or_null(Type::Integer))
}

pub(crate) fn cursor() -> ObjectBuilder {
    let types = SchemaType::from_iter([Type::Integer, Type::String, Type::Null]);
    ObjectBuilder::new()
        .schema_type(types)
        .description(Some(NEXT))
}

/// The API describes `Event` by hand, with a schema for each name.
pub(crate) fn events() -> Array {
    Array::new(Ref::from_schema_name("Event"))
}

fn or_null(kind: Type) -> SchemaType {
    SchemaType::from_iter([kind, Type::Null])
}

/// By hand, because utoipa's derive would name the schema of `List<Chat>` `List_Chat_u64`.
impl<T: ToSchema, C> ToSchema for List<T, C>
where
    Self: PartialSchema,
{
    fn name() -> Cow<'static, str> {
        format!("{}List", T::name()).into()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        schemas.push((T::name().into(), T::schema()));
        T::schemas(schemas);
    }
}

impl<T: ToSchema> PartialSchema for List<T, u64> {
    fn schema() -> RefOr<Schema> {
        list::<T>(maybe_number())
    }
}

impl<T: ToSchema> PartialSchema for List<T, String> {
    fn schema() -> RefOr<Schema> {
        list::<T>(ObjectBuilder::new().schema_type(or_null(Type::String)))
    }
}

impl<T: ToSchema> PartialSchema for List<T, Cursor> {
    fn schema() -> RefOr<Schema> {
        list::<T>(cursor())
    }
}

fn list<T: ToSchema>(next: ObjectBuilder) -> RefOr<Schema> {
    let next = next.description(Some(NEXT));
    ObjectBuilder::new()
        .property("data", Array::new(Ref::from_schema_name(T::name())))
        .property("next", next)
        .into()
}
