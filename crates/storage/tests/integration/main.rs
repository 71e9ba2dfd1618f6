//! Tests of the engine in memory and of the engines that wrap another one.

mod head_cache;
mod intent_blocks;
mod mem_engine;
mod sweeps;
