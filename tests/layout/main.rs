//! Tests that only read the repository.

mod direction;
