//! Planted bugs of values and their encodings, which [`base::planted`] explains.

base::planted_bugs! {
    /// The shard of an integer depends on its width, so equal values of `int` and `bigint` lie in different shards.
    HashDependsOnType,
}
