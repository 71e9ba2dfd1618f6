"""Dagster: materializes two assets, reads the run and its events back, tags the run and deletes it."""

from dagster import AssetKey, DagsterInstance, DagsterRunStatus, RunsFilter, asset, materialize


@asset
def numbers() -> list[int]:
    return [1, 2, 3]


@asset
def total(numbers: list[int]) -> int:
    return sum(numbers)


with DagsterInstance.get() as instance:
    result = materialize([numbers, total], instance=instance, tags={"team": "shop"})
    assert result.output_for_node("total") == 6
    [run] = instance.get_runs(RunsFilter(tags={"team": "shop"}))
    assert (run.run_id, run.status) == (result.run_id, DagsterRunStatus.SUCCESS)
    assert instance.get_run_stats(run.run_id).materializations == 2
    assert sorted(key.to_user_string() for key in instance.get_asset_keys()) == ["numbers", "total"]
    assert instance.get_latest_materialization_event(AssetKey("total")).run_id == run.run_id
    instance.add_run_tags(run.run_id, {"team": "sales"})
    assert instance.get_runs_count(RunsFilter(tags={"team": "sales"})) == 1
    instance.delete_run(run.run_id)
    assert (instance.get_runs(), instance.all_logs(run.run_id)) == ([], [])
print("checked")
