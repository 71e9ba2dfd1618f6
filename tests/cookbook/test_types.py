"""docs/cookbook: the Python of each page has right types."""

import subprocess
import sys

import pytest
from recipe import code

from docs.manual import DOCS


@pytest.mark.long
def test_mypy_accepts_each_page(tmp_path):
    pages = [path.stem for path in (DOCS / "cookbook").glob("*.md") if path.stem != "README"]
    for page in pages:
        source = "\n".join(block.text for block in code(page) if block.language == "python")
        (tmp_path / f"page_{page.replace('-', '_')}.py").write_text(source)
    done = subprocess.run([sys.executable, "-m", "mypy", "--strict", "."], cwd=tmp_path, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stdout + done.stderr
