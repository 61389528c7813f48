"""Weather: random problems with every call that a function makes in an account.

A seed and the sort of weather decide what happens to the first, second, third... call of each action. So the same seed
causes the same problems again, if parallel calls arrive in the same order.
"""

import random
import threading
from collections import Counter
from typing import Any

# The errors of a service that gets too many calls, and the errors for expired credentials.
TOO_BUSY = {
    "ebs": ("ThrottlingException", 400),
    "ec2": ("RequestLimitExceeded", 503),
    "events": ("ThrottlingException", 400),
    "s3": ("SlowDown", 503),
}
EXPIRED = {"ec2": "RequestExpired"}

Effect = dict[str, Any]


def error(code: str, status: int) -> Effect:
    return {"error": {"code": code, "message": f"{code}: bad weather", "status": status}}


class Weather:
    def __init__(self, seed: int, sort: str, timeout_ms: int, lag_ms: int):
        """`timeout_ms`: slower answers come too late for the client. `lag_ms`: how old a listing may be."""
        if sort != "mixed" and sort not in SORTS:
            raise ValueError(f"unknown weather {sort!r}")
        self.seed, self.sort, self.timeout_ms, self.lag_ms = seed, sort, timeout_ms, lag_ms
        self.calls: Counter[str] = Counter()
        # A storm affects several calls of an action in a row. These are their number and the sort of the storm.
        self.storms: dict[str, tuple[int, str]] = {}
        self.lock = threading.Lock()

    def effect(self, service: str, action: str) -> Effect:
        """The effect on this call. Mostly there is none."""
        with self.lock:
            self.calls[action] += 1
            dice = random.Random(f"{self.seed} {self.sort} {action} {self.calls[action]}")
            left, sort = self.storms.get(action, (0, ""))
            if left == 0:
                if dice.random() > 0.15:
                    return {}
                sort = dice.choice(list(SORTS)) if self.sort == "mixed" else self.sort
                left = dice.randint(1, 4)
            self.storms[action] = (left - 1, sort)
        return SORTS[sort](self, dice, service, action)

    def throttling(self, _: random.Random, service: str, action: str) -> Effect:
        return error(*TOO_BUSY.get(service, TOO_BUSY["ec2"]))

    def failing(self, dice: random.Random, service: str, action: str) -> Effect:
        """The call fails before or after AWS carries it out."""
        return dice.choice([error("InternalError", 500), error("ServiceUnavailable", 503), {"lost": "500"}])

    def cut(self, dice: random.Random, service: str, action: str) -> Effect:
        """The connection breaks before the call is done, after it, or in the middle of the answer."""
        return dice.choice([{"dropped": True}, {"lost": "connection"}, {"truncated": True}])

    def slow(self, dice: random.Random, service: str, action: str) -> Effect:
        """The call is carried out at once. The answer comes late, or too late for the client."""
        return {"delay_ms": dice.choice([self.timeout_ms // 4, self.timeout_ms * 5 // 4]), "when": "after"}

    def lagging(self, dice: random.Random, service: str, action: str) -> Effect:
        """A listing that is out of date. It may be older than the previous one."""
        return {"lag_ms": dice.randint(0, self.lag_ms)} if service == "ec2" and action.startswith("Describe") else {}

    def pages(self, dice: random.Random, service: str, action: str) -> Effect:
        """A listing in short pages, which may be empty or repeat the end of the page before."""
        return {"pages": dice.choice(["short", "repeated", "empty"])} if service == "ec2" else {}

    def expired(self, _: random.Random, service: str, action: str) -> Effect:
        return error(EXPIRED.get(service, "ExpiredToken"), 400)

    def no_events(self, dice: random.Random, service: str, action: str) -> Effect:
        """EventBridge is down."""
        return dice.choice([error("InternalFailure", 500), {"dropped": True}]) if service == "events" else {}


SORTS = {
    "throttling": Weather.throttling,
    "failing": Weather.failing,
    "cut": Weather.cut,
    "slow": Weather.slow,
    "lagging": Weather.lagging,
    "pages": Weather.pages,
    "expired": Weather.expired,
    "no-events": Weather.no_events,
}
