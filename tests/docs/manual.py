"""Reads the blocks of a page of the manual, so that tests run what the page says."""

import dataclasses
import pathlib
import re

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"


@dataclasses.dataclass
class Block:
    """A fenced block, an HTML comment (language `comment`), or a line of prose (language `prose`)."""

    language: str
    text: str
    heading: str
    line: int


def blocks(page: str) -> list[Block]:
    """All of a page, in its order. Code in any other form than a plain fenced block is an error."""
    result, heading = [], ""
    lines = enumerate((DOCS / page).read_text().splitlines(), 1)
    for number, line in lines:
        if fence := re.fullmatch(r"```(\w+)", line):
            text = ""
            for _, inside in lines:
                if inside == "```":
                    break
                text += inside + "\n"
            else:
                raise ValueError(f"{page}:{number}: the block has no end")
            result.append(Block(fence[1], text, heading, number))
        elif comment := re.fullmatch(r"<!-- (.*) -->", line):
            result.append(Block("comment", comment[1], heading, number))
        elif re.search(r"^(    |\t)|```|~~~|<!--|<pre", line):
            raise ValueError(f"{page}:{number}: code needs a fenced block with a language")
        elif line.startswith("#"):
            heading = line.lstrip("# ")
        elif line:
            result.append(Block("prose", line, heading, number))
    return result
