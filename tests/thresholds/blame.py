"""Finds the few thresholds of a draw that a failure needs."""

from collections.abc import Callable


def needed(names: list[str], fails: Callable[[list[str]], bool]) -> list[str]:
    """`fails` runs the test with only the given thresholds drawn. It must be true for all `names` together.

    A binary search finds the shortest start of the list that fails. Its last name is needed, and the search is repeated
    among the names before it. So each culprit among 200 names takes about nine runs.
    """
    culprits: list[str] = []
    while names and not fails(culprits):
        passing = 0
        failing = len(names)
        while failing - passing > 1:
            middle = (passing + failing) // 2
            if fails(culprits + names[:middle]):
                failing = middle
            else:
                passing = middle
        culprits.append(names[failing - 1])
        names = names[: failing - 1]
    return sorted(culprits)
