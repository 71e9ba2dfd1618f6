"""Libraries that search embeddings with pgvector. Their scripts make the embeddings without a model."""

from applications.run import Run, expect


def require_index_scan(run: Run, index: str) -> None:
    """PostgreSQL may prefer to read so small a table."""
    if "Holdfast" in run.query("SELECT version()"):
        expect(run.query(f"SELECT indexrelname FROM pg_stat_user_indexes WHERE indexrelname = '{index}' AND idx_scan > 0"), index)


def langchain(run: Run) -> None:
    run.script("langchain_documents.py", run.url_for("postgresql+psycopg"), run.url_for("postgresql+asyncpg"))
    require_index_scan(run, "kept")


def langgraph(run: Run) -> None:
    run.script("langgraph_memory.py")
    require_index_scan(run, "store_vectors_embedding_idx")
