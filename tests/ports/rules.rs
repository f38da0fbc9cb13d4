//! How commands become rows, and rows become entries of the index: `ops::persist` and `ops::index`.

mod bisect;
mod index;
mod memory_rows;
mod plan;
