"""The state of an account that the local AWS keeps in addition to moto's."""

import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import unquote_plus

from moto.ec2.models import ec2_backends

import clock
from past import Past
from weather import Weather

DEFAULT_SETTINGS = {
    "page_size": None,
    "pending_snapshots": False,
    "creating_volumes": False,
    # Capture volume_controls. Others have reported getting the deleted volume instead.
    "rejects_spent_tokens": True,
    "recorded_delays": False,
    # How long a copy stays pending.
    "copy_seconds": 0,
    # How many volumes and instances of other workloads the unfiltered status calls page through.
    "unrelated_resources": 0,
    "unusable_key": False,
    "disabled_key": False,
    "damaged_blocks": 0,
    "short_blocks": 0,
    "completed_uploads_last": False,
}

RULE = {"action", "region", "where", "contains", "lacks", "skip", "times", "effect"}
EFFECTS = {"error", "dropped", "lost", "late", "delay_ms", "when"}


class Fault:
    """A rule that makes some of an account's calls go wrong."""

    def __init__(self, rule: dict[str, Any]):
        # A misspelt rule would never apply, and a test that needs it would pass without testing anything.
        if unknown := (rule.keys() - RULE) | (rule["effect"].keys() - EFFECTS):
            raise ValueError(f"unknown in a fault: {sorted(unknown)}")
        self.action: str = rule["action"]
        self.region: str | None = rule.get("region")
        self.where: dict[str, Any] = dict(rule.get("where") or {})
        self.contains: str | None = rule.get("contains")
        self.lacks: str | None = rule.get("lacks")
        self.skip: int = rule.get("skip", 0)
        self.times: int | None = rule.get("times", 1)
        self.effect: dict[str, Any] = rule["effect"]
        self.applied = 0

    def take(self, action: str, region: str, params: dict[str, Any], body: bytes) -> bool:
        if self.action not in (action, "*") or self.region not in (region, None) or self.times == self.applied:
            return False
        # A rule's number of calls does not include dry runs.
        if self.times is not None and params.get("DryRun") == "true":
            return False
        if any(params.get(name) != value for name, value in self.where.items()):
            return False
        if self.contains and not is_in(self.contains, body):
            return False
        if self.lacks and is_in(self.lacks, body):
            return False
        if self.skip > 0:
            self.skip -= 1
            return False
        self.applied += 1
        return True


def is_in(text: str, body: bytes) -> bool:
    """Searches for a rule's text in a body. An EC2 call's body is form-encoded, and the text may be encoded or not."""
    whole = body.decode(errors="replace")
    return text in whole or text in unquote_plus(whole)


class Account:
    def __init__(self, account_id: str):
        self.id = account_id
        # This lock is held while moto works, but never while a call sleeps, because calls must be able to overlap.
        self.lock = threading.RLock()
        self.settings: dict[str, Any] = dict(DEFAULT_SETTINGS)
        self.clock: datetime | None = None
        # How far the account's clock is behind the server's clock, unless it is stopped.
        self.behind = timedelta()
        self.calls: list[dict[str, Any]] = []
        self.last_done = 0.0
        self.faults: list[Fault] = []
        # The session tokens of killed processes. Calls that they had already sent are lost.
        self.killed: set[str] = set()
        self.events: list[dict[str, Any]] = []
        self.executions: dict[str, dict[str, Any]] = {}
        self.client_tokens: dict[tuple[str, str], tuple[Any, Any]] = {}
        self.pages: dict[str, tuple[str, list[Any]]] = {}
        # For how many seconds the new resource of the current call stays invisible.
        self.late_seconds = 0.0
        # The weather, which only affects the functions' calls, and not those of the tests.
        self.weather: Weather | None = None
        self.past = Past()
        # The page size of the current listing, if it is not the usual one.
        self.odd_pages: str | None = None
        # Its Auto Scaling groups, if a test has asked for some.
        self.groups: Any = None
        # How many more changes each process can make, by its session token. It dies before it gets the last answer.
        self.changes_left: dict[str, int] = {}

    def now(self) -> datetime:
        """The account's time in moto's form: UTC without a time zone, in milliseconds like EC2's."""
        now = self.clock or datetime.fromtimestamp(clock.now(), UTC).replace(tzinfo=None) - self.behind
        return now.replace(microsecond=now.microsecond // 1000 * 1000)

    def begin(self, action: str, region: str, params: dict[str, Any], session_token: str | None) -> dict[str, Any] | None:
        """The call's entry in the log, or None if its process was killed before the call arrived."""
        call = {"action": action, "params": params, "started": clock.now(), "done": None, "ended": None, "status": None}
        call |= {"region": region, "error": None, "performed": True, "made": None}
        with self.lock:
            if session_token in self.killed:
                return None
            self.calls.append(call)
            if self.groups:
                call["tags_then"] = self.groups.tags_of(map(str, params.values()))
            is_question = action.startswith(("Describe", "List", "Get", "Head")) or params.get("DryRun") == "true"
            # This is how one asks Auto Scaling, which has no dry run.
            is_question |= action == "UpdateAutoScalingGroup" and "MinSize" not in params
            # A repeated CreateVolume makes nothing.
            is_question |= any(token == params.get("ClientToken") for _, token in self.client_tokens)
            if session_token in self.changes_left and not is_question:
                self.changes_left[session_token] -= 1
                if self.changes_left[session_token] == 0:
                    self.killed.add(session_token)
        return call

    def take_fault(self, action: str, region: str, params: dict[str, Any], body: bytes) -> dict[str, Any]:
        """The effect of the first rule that matches the call, or nothing."""
        with self.lock:
            return next((fault.effect for fault in self.faults if fault.take(action, region, params, body)), {})

    @contextmanager
    def past_shown(self, service: str, call: dict[str, Any], lag_ms: int) -> Iterator[None]:
        """A call to EC2 in bad weather. Reads may be out of date, so every change first saves the old state."""
        backends = list(ec2_backends[self.id].values()) if self.weather and service == "ec2" else []
        if not call["action"].startswith("Describe"):
            for backend in backends:
                self.past.keep(backend)
        # A further page belongs to the listing that has already begun.
        shown = backends if lag_ms and "NextToken" not in call["params"] else []
        with ExitStack() as stack:
            for backend in shown:
                stack.enter_context(self.past.shown(backend, lag_ms / 1000))
            yield


_accounts: dict[str, Account] = {}
_accounts_lock = threading.Lock()


def account(account_id: str) -> Account:
    with _accounts_lock:
        if account_id not in _accounts:
            _accounts[account_id] = Account(account_id)
        return _accounts[account_id]


def forget(gone: Account) -> None:
    with _accounts_lock:
        _accounts.pop(gone.id, None)


def forget_all() -> None:
    with _accounts_lock:
        _accounts.clear()


def utc(text: str) -> datetime:
    """An RFC 3339 instant as moto holds it."""
    instant = datetime.fromisoformat(text)
    return instant.astimezone(UTC).replace(tzinfo=None) if instant.tzinfo else instant
