"""The earlier state of an account, for listings that are out of date."""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import clock

LISTED = ("volumes", "snapshots")


@dataclass
class State:
    """The resources and tags that a region had until then. All other properties of a resource are the present ones."""

    until: float
    backend: Any
    listed: dict[str, dict[str, Any]]
    tags: dict[str, dict[str, str]]


class Past:
    def __init__(self) -> None:
        self.states: list[State] = []
        self.is_shown = False

    def keep(self, backend: Any) -> None:
        """Saves the state before a change."""
        tags = defaultdict(dict, {each: dict(tags) for each, tags in backend.tags.items()})
        listed = {name: type(getattr(backend, name))(getattr(backend, name)) for name in LISTED}
        self.states.append(State(clock.now(), backend, listed, tags))

    @contextmanager
    def shown(self, backend: Any, lag: float) -> Iterator[None]:
        """Shows the region's state of this many seconds ago. The caller holds the account's lock meanwhile."""
        then = clock.now() - lag
        state = next((each for each in self.states if each.backend is backend and each.until > then), None)
        if state is None:
            yield
            return
        now = {name: getattr(backend, name) for name in (*LISTED, "tags")}
        for name, value in {**state.listed, "tags": state.tags}.items():
            setattr(backend, name, value)
        self.is_shown = True
        try:
            yield
        finally:
            self.is_shown = False
            for name, value in now.items():
                setattr(backend, name, value)
