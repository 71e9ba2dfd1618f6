"""`full.txt` follows the tests that are renamed or moved."""

from harness import ROOT, levels


def test_each_line_names_a_test():
    def exists(test):
        file, _, function = test.partition("::")
        path = ROOT / "tests" / file
        return path.is_file() and f"def {function}(" in path.read_text()

    assert sorted(test for test in levels.full_tests() if not exists(test)) == []
