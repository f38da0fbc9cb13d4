//! Tests that only read the repository.

mod comments;
mod direction;
mod docs;
mod repository;
