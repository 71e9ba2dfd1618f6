"""docs/operate/backup-and-restore.md: types each block `sql` into one psql.

After `<!-- repeat until a row -->`, the next block is repeated until it prints something.
"""

from manual import blocks

from harness import eventually, holdfast, psql

END = "END"


def test_the_page_can_be_followed(start, tmp_path):
    node, variables, repeats = start(flags=["--external-io-dir", str(tmp_path / "external")]), [], False
    for block in blocks("operate/backup-and-restore.md"):
        if block.language == "comment":
            assert block.text == "repeat until a row"
            repeats = True
        elif block.language == "sql" and repeats:
            eventually(lambda text=block.text: psql(node.url(), stdin=text))
            repeats = False
        elif block.language == "sql":
            # Each block has a psql of its own, which hands its variable on.
            good = psql(node.url(), *variables, stdin=f"{block.text}\\echo {END} :good").rpartition(END)[2].strip()
            variables = ["-v", f"good={good}"]
    assert psql(node.url(), "-c", "SELECT count(*), sum(total) FROM orders") == "1000|5005000\n"
    assert holdfast("backup", "verify", tmp_path / "external/backups/before-upgrade")[0] == 0
