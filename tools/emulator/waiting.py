"""Waits for the emulator's background work, and for the clock."""

import time
from collections.abc import Callable
from datetime import UTC, datetime


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 600
    while not condition():
        assert time.monotonic() < deadline, f"gave up waiting until {what}"
        time.sleep(0.2)


def time_for_backup() -> datetime:
    """Returns the current time, once a scheduled backup can finish. It would stop at the full hour."""
    wait_until("the next hour has begun", lambda: datetime.now(UTC).minute < 59)
    return datetime.now(UTC)
