"""Holds the links of the documentation against the files of the repository. Needs no server."""

import os
import re
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# What builds and tools leave in a checkout. Hidden folders are skipped too, except for these.
GENERATED = {"target", "node_modules", "__pycache__", "venv"}
HIDDEN_SOURCES = {".github", ".ci", ".cargo", ".config"}

FENCED_CODE = re.compile(r"^ *```.*?^ *```", re.M | re.S)
INLINE_CODE = re.compile(r"(`+).+?\1")
LINK = re.compile(r"\]\(([^)\s]+)\)")
HEADING = re.compile(r"^#+ +(.*)$", re.M)
NAMED_PAGE = re.compile(r"(?<![\w/.-])docs/[\w/-]+\.md(?:#[\w-]+)?")


@cache
def files():
    found = []
    for folder, folders, names in os.walk(ROOT):
        folders[:] = [name for name in folders if name in HIDDEN_SOURCES or not (name.startswith(".") or name in GENERATED)]
        found += [Path(folder, name) for name in names]
    return sorted(path for path in found if path.is_file())


def pages():
    return [path for path in files() if path.suffix == ".md"]


def prose(page):
    return FENCED_CODE.sub("", page.read_text())


@cache
def anchors(page):
    """As GitHub makes them: lower case, no punctuation, hyphens for spaces, and a number for a repeated heading."""
    found = set()
    for heading in HEADING.findall(prose(page)):
        anchor = stem = re.sub(r"[^\w -]", "", LINK.sub("", heading).strip().lower()).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{stem}-{repeats}"
        found.add(anchor)
    return found


def links(page):
    """The relative links of a page: each as it is written, its file, and its anchor."""
    for link in LINK.findall(INLINE_CODE.sub("", prose(page))):
        if not re.match(r"[a-z]+:", link):
            path, _, anchor = link.partition("#")
            yield link, (page.parent / path).resolve() if path else page, anchor


def resolves(target, anchor):
    return target.exists() and (not anchor or target.suffix != ".md" or anchor in anchors(target))


def test_each_link_leads_to_a_file_and_a_heading():
    broken = [
        f"{page.relative_to(ROOT)}: {link}"
        for page in pages()
        for link, target, anchor in links(page)
        if not resolves(target, anchor)
    ]
    assert not broken, "\n".join(broken)


def test_each_page_that_a_source_names_exists():
    broken = []
    for source in files():
        content = source.read_bytes()
        if b"docs/" in content:
            for name in NAMED_PAGE.findall(content.decode(errors="replace")):
                path, _, anchor = name.partition("#")
                if not resolves(ROOT / path, anchor):
                    broken.append(f"{source.relative_to(ROOT)}: {name}")
    assert not broken, "\n".join(broken)


def test_each_page_is_reached_from_the_readme():
    """A README outside of `docs` is found by its folder, and needs no link."""
    reached, pending = set(), [ROOT / "README.md"]
    while pending:
        page = pending.pop()
        if page.is_dir():
            page /= "README.md"
        if page not in reached and page.suffix == ".md" and page.is_file():
            reached.add(page)
            pending += [target for _, target, _ in links(page)]
    manual = [page for page in pages() if page.name != "README.md" or page.is_relative_to(ROOT / "docs")]
    orphans = [str(page.relative_to(ROOT)) for page in manual if page not in reached]
    assert not orphans, "\n".join(orphans)
