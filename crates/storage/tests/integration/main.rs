//! Tests of the engine in memory and of the cache.

mod head_cache;
mod mem_engine;
