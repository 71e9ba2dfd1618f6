//! Planted bugs of values and their encodings, which [`base::planted`] explains.

base::planted_bugs! {
    /// The shard of an integer depends on its width, so equal values of `int` and `bigint` lie in different shards.
    HashDependsOnType,
    /// LV1: an update that replaces a large value writes the value, but not its row.
    ValueWithoutRow,
    /// LV2: a row that gets another key keeps its references, and its large values are not copied.
    NewKeyKeepsReference,
    /// LV4: a writer that drops a reference does not delete its large value.
    LargeValueNotDeleted,
    /// LV5: a leaseholder deletes a row with references, or assigns to their columns. Their values stay behind.
    LeaseholderDropsReference,
    /// CC6: in a stripe, a row that is older than a column has NULL there, and not the default.
    StripeForgetsDefault,
}
