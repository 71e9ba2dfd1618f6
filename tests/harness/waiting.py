"""Waits for an event that nothing announces."""

import time
from collections.abc import Callable


def eventually(condition: Callable[[], object], seconds: float = 60, what: str = "the condition", interval: float = 0.02) -> None:
    """Polls until the condition is true. `what` names the event in the error."""
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"waited {seconds} s for: {what}"
        time.sleep(interval)
