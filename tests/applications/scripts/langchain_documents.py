"""LangChain's two vector stores: they add, replace, search, filter and delete documents."""

import sys
import uuid
from typing import Any

import numpy
from langchain_core.embeddings import DeterministicFakeEmbedding
from langchain_postgres import Column, PGEngine, PGVector, PGVectorStore
from langchain_postgres.v2.hybrid_search_config import HybridSearchConfig
from langchain_postgres.v2.indexes import HNSWIndex, HNSWQueryOptions, IVFFlatIndex

DIMENSIONS = 40
TEXTS = [f"note {n}" for n in range(30)]
IDS = [str(uuid.UUID(int=n)) for n in range(len(TEXTS))]
embeddings = DeterministicFakeEmbedding(size=DIMENSIONS)


def nearest(query: str, texts: list[str]) -> list[str]:
    """The four texts with the least cosine distance."""
    vectors = numpy.array(embeddings.embed_documents(texts))
    similarities = vectors @ embeddings.embed_query(query) / numpy.linalg.norm(vectors, axis=1)
    return [texts[at] for at in numpy.argsort(-similarities)[:4]]


def contents(documents: list[Any]) -> list[str]:
    return [document.page_content for document in documents]


def use(store: Any) -> None:
    store.add_texts(TEXTS, [{"page": n, "topic": "odd" if n % 2 else "even"} for n in range(len(TEXTS))], ids=IDS)
    assert contents(store.similarity_search("rain")) == nearest("rain", TEXTS)
    late_and_odd = {"$and": [{"page": {"$gte": 11}}, {"topic": {"$in": ["odd"]}}]}
    assert contents(store.similarity_search("rain", filter=late_and_odd)) == nearest("rain", TEXTS[11::2])
    assert contents(store.max_marginal_relevance_search("note 7", k=2))[0] == "note 7"
    store.add_texts(["heavy rain"], [{"page": 0, "topic": "weather"}], ids=IDS[:1])
    [(document, distance)] = store.similarity_search_with_score("heavy rain", k=1)
    assert document.metadata["topic"] == "weather" and abs(distance) < 1e-6
    store.delete(IDS[1:10])
    assert contents(store.get_by_ids(IDS[:5])) == ["heavy rain"]


collection = PGVector(embeddings, connection=sys.argv[1], collection_name="notes")
use(collection)
collection.delete_collection()

engine = PGEngine.from_connection_string(sys.argv[2])
engine.init_vectorstore_table("notes", DIMENSIONS, metadata_columns=[Column("page", "integer"), Column("topic", "text")])
table = PGVectorStore.create_sync(engine, embeddings, "notes", metadata_columns=["page", "topic"], index_query_options=HNSWQueryOptions())
use(table)
words = HybridSearchConfig(fts_query="rain")
assert "heavy rain" in contents(table.similarity_search("snow", hybrid_search_config=words))
for index, is_concurrent in [(HNSWIndex(), False), (IVFFlatIndex(lists=1), True)]:
    table.apply_vector_index(index, name="nearest", concurrently=is_concurrent)
    assert table.is_valid_index("nearest")
    table.reindex("nearest")
    assert contents(table.similarity_search("note 12", k=1)) == ["note 12"]
    table.drop_vector_index("nearest")
table.apply_vector_index(HNSWIndex(), name="kept")
assert contents(table.similarity_search("rain")) == nearest("rain", ["heavy rain", *TEXTS[10:]])
print("checked")
