"""Libraries that search embeddings with pgvector. Their scripts make the embeddings without a model."""

from applications.run import Run


def langchain(run: Run) -> None:
    run.script("langchain_documents.py", run.url_for("postgresql+psycopg"), run.url_for("postgresql+asyncpg"))


def langgraph(run: Run) -> None:
    run.script("langgraph_memory.py")
