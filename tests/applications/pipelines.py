"""Tools that run and record jobs. Each migrates its database and then runs one job of `scripts`."""

import json

from applications.run import Run, expect, free_port


def airflow(run: Run) -> None:
    port = free_port()
    run.env |= {
        "AIRFLOW_HOME": str(run.directory),
        "AIRFLOW__DATABASE__SQL_ALCHEMY_CONN": run.url_for("postgresql+psycopg2"),
        "AIRFLOW__CORE__DAGS_FOLDER": str(run.directory / "airflow_dag.py"),
        "AIRFLOW__CORE__LOAD_EXAMPLES": "False",
        "AIRFLOW__CORE__PARALLELISM": "1",
        "AIRFLOW__CORE__SIMPLE_AUTH_MANAGER_USERS": "ann:admin",
        "AIRFLOW__API__BASE_URL": f"http://127.0.0.1:{port}",
        # These limits are meant for a machine that does nothing else.
        "AIRFLOW__CORE__DAGBAG_IMPORT_TIMEOUT": "600",
        "AIRFLOW__WORKERS__EXECUTION_API_TIMEOUT": "120",
    }
    run.copy("airflow_dag.py")
    run.write("simple_auth_manager_passwords.json.generated", json.dumps({"ann": "pencil"}))
    run.command("airflow", "db", "migrate")
    run.command("airflow", "dags", "reserialize")
    with run.server("airflow", "api-server", "--host", "127.0.0.1", "--port", str(port)):
        api = run.client(port, "/api/v2/version")
        token = api("POST", "/auth/token", {"username": "ann", "password": "pencil"})["access_token"]
        api.headers["Authorization"] = f"Bearer {token}"
        dag = "/api/v2/dags/sums"
        expect([found["dag_id"] for found in api("GET", "/api/v2/dags")["dags"]], ["sums"])
        expect(api("PATCH", dag, {"is_paused": False})["is_paused"], False)
        api("POST", f"{dag}/dagRuns", {"dag_run_id": "first", "logical_date": None})
        with run.server("airflow", "scheduler", "--skip-serve-logs"):
            run.wait("the run ended", lambda: api("GET", f"{dag}/dagRuns/first")["state"] in ("success", "failed"))
        expect(api("GET", f"{dag}/dagRuns/first")["state"], "success")
        result = api("GET", f"{dag}/dagRuns/first/taskInstances/total/xcomEntries/return_value")
        expect(str(result["value"]), "6")
        api("DELETE", f"{dag}/dagRuns/first")
        expect(api("GET", f"{dag}/dagRuns")["dag_runs"], [])


def dagster(run: Run) -> None:
    run.env["DAGSTER_HOME"] = str(run.directory)
    storage = {"postgres": {"postgres_url": run.url_for("postgresql+psycopg2")}}
    run.write("dagster.yaml", json.dumps({"storage": storage, "telemetry": {"enabled": False}}))
    run.command("dagster", "instance", "migrate")
    run.script("dagster_assets.py")


def mlflow(run: Run) -> None:
    run.env |= {"MLFLOW_TRACKING_URI": run.url_for("postgresql+psycopg2"), "MLFLOW_DISABLE_TELEMETRY": "true"}
    # The client migrates an empty database when it first connects.
    run.script("mlflow_runs.py")


def prefect(run: Run) -> None:
    port = free_port()
    run.env |= {
        "PREFECT_SERVER_DATABASE_CONNECTION_URL": run.url_for("postgresql+asyncpg"),
        "PREFECT_SERVER_DATABASE_TIMEOUT": "600",
        "PREFECT_SERVER_DATABASE_CONNECTION_TIMEOUT": "60",
        "PREFECT_SERVER_ANALYTICS_ENABLED": "false",
        "PREFECT_CLOUD_ENABLE_ORCHESTRATION_TELEMETRY": "false",
        "PREFECT_SERVER_UI_ENABLED": "false",
    }
    run.command("prefect", "server", "database", "upgrade", "--yes")
    with run.server("prefect", "server", "start", "--host", "127.0.0.1", "--port", str(port)):
        api = run.client(port, "/api/health")
        run.env["PREFECT_API_URL"] = f"{api.base}/api"
        run.script("prefect_flow.py")
        [flow_run] = api("POST", "/api/flow_runs/filter", {"flow_runs": {"tags": {"all_": ["nightly"]}}})
        expect((flow_run["state_type"], flow_run["parameters"]), ("COMPLETED", {"count": 3}))
        # A service of the server writes the task runs, from events.
        completed = {"task_runs": {"state": {"type": {"any_": ["COMPLETED"]}}}}
        run.wait("the task runs were recorded", lambda: api("POST", "/api/task_runs/count", completed) == 3)
        window = {"history_start": "2020-01-01T00:00:00Z", "history_end": "2100-01-01T00:00:00Z"}
        history = api("POST", "/api/flow_runs/history", {**window, "history_interval_seconds": 3650 * 86400})
        expect(sum(state["count_runs"] for interval in history for state in interval["states"]), 1)
        api("PATCH", f"/api/flow_runs/{flow_run['id']}", {"name": "renamed"})
        expect(api("GET", f"/api/flow_runs/{flow_run['id']}")["name"], "renamed")
        api("DELETE", f"/api/flow_runs/{flow_run['id']}")
        expect(api("POST", "/api/flow_runs/count", {}), 0)
