//! Tests of the pure parts. `cli/tests/plugin` runs the whole program.

mod decisions;
mod files;
mod released;
