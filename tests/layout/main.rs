//! Tests that only read the repository.

mod direction;
mod docs;
mod repository;
