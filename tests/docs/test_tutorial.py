"""docs/start/tutorial.md: types each command of the page, and compares each output.

| on the page | the test |
|---|---|
| a block `sh` | runs `holdfast demo`, `psql URL` or `kill -9 PID`, with the ports of its own demo. PID is that of the node in the output |
| a block `sql` | types it into that psql |
| a block `text` | expects it as the output of the step before. Without one, that step prints nothing |
| `<!-- press Enter -->`, `<!-- press Ctrl-C -->` | does that in the terminal of the demo |
| `<!-- varies: COLUMN, … -->` | ignores the values of these columns in the next output, which `\\gx` prints |
| `<!-- repeat -->` | types the next block until it has the expected output |
| an address `http://127.0.0.1:…` in the text | opens it |

Anything else fails.
"""

import contextlib
import os
import re
import signal
import subprocess
import urllib.request

import pytest
from manual import Block, blocks

from harness import eventually

PAGE = "start/tutorial.md"
ADDRESS = r"127\.0\.0\.1:\d+"
ADDRESS_OR_PID = rf"{ADDRESS}|kill -9 \d+|/\S+/logs"


class Reader:
    """The terminals of somebody who follows the page."""

    def __init__(self, directory):
        self.directory, self.demo, self.psql = directory, None, None
        # The real address for each one on the page, and the process id of each node.
        self.addresses, self.pids = {}, {}
        self.varying, self.repeat = [], False

    def follow(self, page):
        steps = list(page)
        while steps:
            step = steps.pop(0)
            if step.language == "prose":
                for url in re.findall(rf"http://{ADDRESS}[\w/]*", step.text):
                    self.browse(url)
                continue
            if step.language == "comment" and self.take_option(step.text):
                continue
            # Prose may stand between a command and its output.
            following = next((block for block in steps if block.language != "prose"), None)
            expected = ""
            if following and following.language == "text":
                steps.remove(following)
                expected = following.text
            try:
                self.run(step, expected)
            except AssertionError as error:
                error.add_note(f"in the step at docs/{PAGE}:{step.line}")
                raise
            self.varying, self.repeat = [], False

    def take_option(self, comment):
        if comment == "repeat":
            self.repeat = True
        elif comment.startswith("varies: "):
            self.varying = comment.removeprefix("varies: ").split(", ")
        else:
            return False
        return True

    def run(self, step, expected):
        match step.language, step.text.split():
            case "sh", ["holdfast", "demo", *flags]:
                self.start_demo(flags)
                self.expect_from_demo(expected)
            case "sh", ["psql", url]:
                self.start_psql(self.translate(url))
                self.expect_from_psql("", expected)
            case "sh", ["kill", "-9", "PID"]:
                os.kill(self.pids[re.match(r"node \d+", expected)[0]], signal.SIGKILL)
                self.expect_from_demo(expected)
            case "sql", _:
                self.expect_from_psql(step.text, expected)
            case "comment", ["press", "Enter"]:
                print(file=self.demo.stdin, flush=True)
                self.expect_from_demo(expected)
            case "comment", ["press", "Ctrl-C"]:
                self.psql.communicate()
                # The demo deletes its directory at the end. These links keep the logs of its nodes.
                for log in self.directory.glob("holdfast-demo-*/logs/*.log"):
                    (self.directory / log.name).hardlink_to(log)
                # A terminal sends it to the whole process group.
                os.killpg(self.demo.pid, signal.SIGINT)
                self.expect_from_demo(expected)
                assert self.demo.wait() == 0
            case _:
                raise AssertionError(f"the test does not understand this block: {step}")

    def start_demo(self, flags):
        with open(self.directory / "demo.log", "w") as log:
            self.demo = subprocess.Popen(
                [os.environ["HOLDFAST_BIN"], "demo", "--sql-port", "0", *flags], env={**os.environ, "TMPDIR": str(self.directory)},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True, process_group=0)

    def start_psql(self, url):
        self.psql = subprocess.Popen(["psql", "-X", url], cwd=self.directory, env={**os.environ, "LC_ALL": "C"}, text=True,
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def translate(self, text):
        return re.sub(ADDRESS, lambda shown: self.addresses[shown[0]], text)

    def browse(self, url):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(self.translate(url), timeout=60) as answer:
            assert b"Holdfast" in answer.read()

    def expect_from_demo(self, expected):
        assert expected, "the page must show what the demo prints"
        printed = (line.rstrip() for line in self.demo.stdout if line.strip())
        for shown in expected.splitlines():
            line = next(printed, "(the demo has ended)")
            assert re.sub(ADDRESS_OR_PID, "…", line) == re.sub(ADDRESS_OR_PID, "…", shown)
            self.addresses.update(zip(re.findall(ADDRESS, shown), re.findall(ADDRESS, line)))
            self.pids.update((node, int(pid)) for node, pid in re.findall(r"(node \d+) .* kill -9 (\d+)", line))

    def expect_from_psql(self, statements, expected):
        expected = lines(expected, self.varying)
        if self.repeat:
            # If it never matches, the comparison below shows how it differs.
            with contextlib.suppress(AssertionError):
                eventually(lambda: lines(self.type(statements), self.varying) == expected)
                return
        assert lines(self.type(statements), self.varying) == expected

    def type(self, statements):
        print(statements + r"\echo end of block", file=self.psql.stdin, flush=True)
        output = ""
        for line in self.psql.stdout:
            if line == "end of block\n":
                return output
            output += line
        raise AssertionError(f"psql has ended: {output}")

    def close(self):
        if self.demo and self.demo.poll() is None:
            os.killpg(self.demo.pid, signal.SIGKILL)
        for process in filter(None, (self.psql, self.demo)):
            with process:
                process.kill()


def lines(output, varying):
    """The lines of psql's output that are not empty, without the values of varying columns."""
    result = []
    for line in filter(None, map(str.rstrip, output.splitlines())):
        column = line.partition("|")[0].rstrip()
        # The rule above a record is as wide as the widest value.
        result.append(column if column in varying else line.rstrip("-") if line.startswith("-[ RECORD") else line)
    return result


def test_each_command_has_the_output_that_the_page_shows(tmp_path):
    with contextlib.closing(Reader(tmp_path)) as reader:
        reader.follow(blocks(PAGE))
        assert reader.demo.returncode == 0, "the page ends by stopping the demo"
    logs = list(tmp_path.glob("*.log"))
    assert len(logs) == 4, "one for the demo, and one for each node"
    for log in logs:
        assert "panicked at" not in log.read_text()


@pytest.mark.parametrize("language, text", [("sh", "ls"), ("python", "pass"), ("text", "no command"), ("comment", "skip")])
def test_an_unknown_block_fails(tmp_path, language, text):
    with pytest.raises(AssertionError, match="does not understand"):
        Reader(tmp_path).follow([Block(language, text, "", 1)])
