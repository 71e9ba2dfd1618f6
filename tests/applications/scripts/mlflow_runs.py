"""MLflow: records two runs, searches and deletes them, and registers a model."""

from mlflow import MlflowClient

client = MlflowClient()
experiment = client.create_experiment("prices")
for depth, losses in [(2, [0.9, 0.5]), (4, [0.8, 0.25])]:
    run = client.create_run(experiment, run_name=f"depth-{depth}").info.run_id
    client.log_param(run, "depth", depth)
    for step, loss in enumerate(losses):
        client.log_metric(run, "loss", loss, step=step)
    client.set_terminated(run)

best, worst = client.search_runs([experiment], "metrics.loss < 0.6", order_by=["metrics.loss"])
assert (best.data.params, best.data.metrics) == ({"depth": "4"}, {"loss": 0.25})
assert [metric.value for metric in client.get_metric_history(worst.info.run_id, "loss")] == [0.9, 0.5]
client.update_run(best.info.run_id, name="best")
client.delete_run(worst.info.run_id)
assert [found.info.run_name for found in client.search_runs([experiment])] == ["best"]

client.create_registered_model("price")
version = client.create_model_version("price", best.info.artifact_uri, best.info.run_id).version
client.set_registered_model_alias("price", "live", version)
assert client.get_model_version_by_alias("price", "live").run_id == best.info.run_id
client.delete_registered_model("price")
assert client.search_registered_models() == []
print("checked")
