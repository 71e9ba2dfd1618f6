"""The applications: their versions, and the function that uses each."""

import pathlib
from collections.abc import Callable

from applications import backends, busy, editors, embeddings, frameworks, java, libraries, networks, operations, pipelines, servers, services, stores
from applications.install import CondaForge, Debian, Npm, PyPI, Source, install
from applications.run import Run
from applications.site import Site
from harness import vault

PG = "pg@8.23.1"
PSYCOPG2 = "psycopg2-binary==2.9.13"
JDBC = ["openjdk-17-jdk-headless", "libpostgresql-jdbc-java"]

APPLICATIONS: dict[str, tuple[Source, Callable[[Run], None]]] = {
    "knex": (Npm(["knex@3.3.0", PG]), libraries.knex),
    "sequelize": (Npm(["sequelize@6.37.8", "sequelize-cli@6.6.5", PG]), libraries.sequelize),
    "typeorm": (Npm(["typeorm@1.1.4", PG]), libraries.typeorm),
    "drizzle": (Npm(["drizzle-orm@0.45.4", "drizzle-kit@0.31.11", PG]), libraries.drizzle),
    "pg-boss": (Npm(["pg-boss@12.40.0"]), libraries.pg_boss),
    "graphile-worker": (Npm(["graphile-worker@0.18.0"]), libraries.graphile_worker),
    "airflow": (PyPI(["apache-airflow[postgres]==3.3.2"]), pipelines.airflow),
    "dagster": (PyPI(["dagster==1.13.27", "dagster-postgres==0.29.27"]), pipelines.dagster),
    "mlflow": (PyPI(["mlflow==3.18.2", PSYCOPG2]), pipelines.mlflow),
    "prefect": (PyPI(["prefect==3.9.8"]), pipelines.prefect),
    # Its own version of this sandbox for scripts must be compiled, or downloaded from GitHub.
    "directus": (Npm(["directus@12.4.0"], overrides={"isolated-vm": "6.2.0"}), servers.directus),
    "n8n": (Npm(["n8n@2.41.1"], options=("--legacy-peer-deps",)), servers.n8n),
    "redmine": (Debian(["redmine", "redmine-pgsql", "ruby-webrick"]), servers.redmine),
    # Superset imports rich and cachetools without listing them, and does not start with the newest flask-caching.
    "superset": (PyPI(["apache-superset==6.1.0", PSYCOPG2, "rich==15.0.0", "cachetools==8.0.5", "flask-caching==2.3.1"]), servers.superset),
    "synapse": (PyPI(["matrix-synapse==1.163.2", PSYCOPG2]), servers.synapse),
    "unleash": (Npm(["unleash-server@8.2.0"]), servers.unleash),
    "wagtail": (PyPI(["wagtail==8.1.1", "psycopg[binary]==3.3.9"]), servers.wagtail),
    "langchain": (PyPI(["langchain-postgres==0.0.19", "psycopg[binary]==3.3.9"]), embeddings.langchain),
    "langgraph": (PyPI(["langgraph==1.2.22", "numpy", "langgraph-checkpoint-postgres==3.2.0", "psycopg[binary]==3.3.9"]), embeddings.langgraph),
    "gitea": (CondaForge(["gitea=1.25.5"]), services.gitea),
    "jupyterhub": (PyPI(["jupyterhub==6.1.1", PSYCOPG2]), services.jupyterhub),
    "powerdns": (Debian(["pdns-server", "pdns-backend-pgsql"]), services.powerdns),
    "tryton": (PyPI(["trytond==8.2.1", "trytond-party==8.2.0", "proteus==8.2.0", "psycopg[binary,pool]==3.3.9"]), services.tryton),
    "netbox": (PyPI(["netbox==4.7.3"], programs=["python=3.12", "redis-server"]), networks.netbox),
    "relstorage": (PyPI(["relstorage==4.3.0", "zodb==6.4", PSYCOPG2]), stores.relstorage),
    "hibernate": (Debian([*JDBC, "libhibernate3-java", "libjavassist-java"]), java.hibernate),
    "quartz": (Debian([*JDBC, "libquartz2-java"]), java.quartz),
    "liquibase": (Npm(["liquibase@4.28.1"]), java.liquibase),
    "vault": (CondaForge(vault.PACKAGES), stores.vault),
    "strapi": (Npm(["@strapi/strapi@5.61.0", "@strapi/plugin-users-permissions@5.61.0", PG]), editors.strapi),
    "duckdb": (PyPI(["duckdb==1.5.5", "duckdb-extension-postgres-scanner==1.5.5"]), editors.duckdb),
    "active-record": (Debian(["ruby-activerecord", "ruby-delayed-job-active-record", "ruby-pg"]), frameworks.active_record),
    "laravel": (Debian(["php-laravel-framework", "php-doctrine-dbal", "php-cli", "php-pgsql"]), frameworks.laravel),
    "sqitch": (Debian(["sqitch", "libdbd-pg-perl"]), frameworks.sqitch),
    "request-tracker": (Debian(["request-tracker5", "rt5-db-postgresql"]), operations.request_tracker),
    "zabbix": (Debian(["zabbix-server-pgsql", "zabbix-frontend-php", "php-cli", "php-pgsql"]), operations.zabbix),
    "dbt": (PyPI(["dbt-core==1.11.17", "dbt-postgres==1.11.0"]), busy.dbt),
    "pgloader": (Debian(["pgloader"]), busy.pgloader),
    "mediawiki": (Debian(["mediawiki", "php-cli", "php-pgsql"]), busy.mediawiki),
    "procrastinate": (PyPI(["procrastinate==3.10.0", "psycopg[binary]==3.3.9"]), busy.procrastinate),
    "postgraphile": (Npm(["postgraphile@5.3.0"]), backends.postgraphile),
    "payload": (Npm(["payload@3.97.0", "@payloadcms/db-postgres@3.97.0"]), backends.payload),
    "medusa": (Npm(["@medusajs/medusa@2.25.11", "@medusajs/framework@2.25.11", "@medusajs/cli@2.25.11"]), backends.medusa),
    "better-auth": (Npm(["better-auth@1.7.33", PG]), backends.better_auth),
    "dbos": (PyPI(["dbos==3.9.0"]), backends.dbos),
    "kinto": (PyPI(["kinto[postgresql]==26.6.2"]), backends.kinto),
}

# What an administrator must do for an application, on PostgreSQL too. A superuser runs these statements in its database.
# `{name}` is the name of the database and of the role that owns it.
PREPARATIONS: dict[str, list[str]] = {
    "vault": ["ALTER ROLE {name} CREATEROLE"],
    "langchain": ["CREATE EXTENSION vector"],
    "langgraph": ["CREATE EXTENSION vector"],
}


def run_application(name: str, directory: pathlib.Path, site: Site, database: str) -> None:
    """Installs the application if needed, and uses it as the owner of an empty database."""
    source, use = APPLICATIONS[name]
    packages = install(name, source)
    for statement in PREPARATIONS.get(name, []):
        site.administer(statement.format(name=database), database)
    try:
        use(Run(packages, directory, site.url(database)))
    finally:
        site.check()
