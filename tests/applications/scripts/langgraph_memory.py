"""LangGraph: four conversations save their checkpoints at the same time; its store finds memories by their meaning."""

import concurrent.futures
import operator
import os
from typing import Annotated, TypedDict

from langchain_core.embeddings import DeterministicFakeEmbedding
from langgraph.checkpoint.postgres import PostgresSaver
from langgraph.graph import START, StateGraph
from langgraph.store.base import PutOp
from langgraph.store.postgres import PostgresStore

URL = os.environ["DATABASE_URL"]


class State(TypedDict):
    messages: Annotated[list[str], operator.add]


def converse(thread: str) -> None:
    builder = StateGraph(State).add_node("echo", lambda state: {"messages": [state["messages"][-1].upper()]}).add_edge(START, "echo")
    config = {"configurable": {"thread_id": thread}}
    with PostgresSaver.from_conn_string(URL) as saver:
        graph = builder.compile(checkpointer=saver)
        for message in ("hello", thread):
            graph.invoke({"messages": [message]}, config)
        assert graph.get_state(config).values == {"messages": ["hello", "HELLO", thread, thread.upper()]}
        assert len(list(graph.get_state_history(config, filter={"source": "input"}))) == 2
        saver.delete_thread(thread)
        assert graph.get_state(config).values == {}


with PostgresSaver.from_conn_string(URL) as first:
    first.setup()
with concurrent.futures.ThreadPoolExecutor(4) as threads:
    list(threads.map(converse, ["ann", "bob", "eve", "joe"]))

index = {"dims": 24, "embed": DeterministicFakeEmbedding(size=24), "fields": ["text"]}
with PostgresStore.from_conn_string(URL, index=index, ttl={"default_ttl": 60, "refresh_on_read": True}) as store:
    store.setup()
    for n in range(12):
        store.put(("users", "ann" if n % 2 else "bob", "facts"), str(n), {"text": f"fact {n}", "rank": n})
    assert store.search(("users", "ann"), query="fact 7", limit=3)[0].key == "7"
    assert [item.key for item in store.search(("users",), filter={"rank": 4})] == ["4"]
    assert store.list_namespaces(prefix=("users",), max_depth=2) == [("users", "ann"), ("users", "bob")]
    store.delete(("users", "ann", "facts"), "7")
    assert store.get(("users", "ann", "facts"), "7") is None
    assert store.get(("users", "ann", "facts"), "9").value["rank"] == 9
    assert store.sweep_ttl() == 0
    # With so many memories, a search needs the index.
    store.batch([PutOp(("users", "eve", "facts"), str(n), {"text": f"memory {n}"}) for n in range(1500)])
    store.conn.execute("ANALYZE")
    assert store.search(("users", "eve"), query="memory 77", limit=3)[0].key == "77"
print("checked")
