"""`holdfast node log-level`"""

from harness import eventually, holdfast, psql


def test_the_filter_of_a_running_node_changes(start, certs):
    node = start(certs=certs, flags=["--log-min-duration-statement", "0ms"])

    def level(*arguments):
        return holdfast("node", "log-level", *arguments, "--rpc-addr", node.rpc_addr, *certs.flags)

    def select(word):
        psql(node.url(), "-c", f"SELECT '{word}\nnext line'")

    def is_logged(word):
        return f"""statement="SELECT '{word}\\nnext line'\"""" in node.log.read_text()

    assert level() == (0, "info,openraft=error\n")
    select("first")
    eventually(lambda: is_logged("first"))
    assert level("warn") == (0, "warn\n")
    select("second")
    assert level("warn,slow_statement=info")[0] == 0
    select("third")
    eventually(lambda: is_logged("third"))
    assert not is_logged("second")
    for wrong in ("debgu", "", "info,", "txn=loud", "=info", "[a{b=c}]=info"):
        status, said = level(wrong)
        assert status == 2 and "invalid log filter" in said, said
    status, said = holdfast("node", "log-level", "off", "--rpc-addr", node.rpc_addr)
    assert status == 1 and "a secure cluster needs --certs-dir" in said
    assert level() == (0, "warn,slow_statement=info\n")
    assert " DEBUG " not in node.log.read_text()
    node.logs(" DEBUG ", lambda: (level("debug"), select("fourth")))
    assert level("--reset") == (0, "info,openraft=error\n")
