"""Tests can change and read an account without AWS calls: JSON under `/_local/<account>/`."""

import gc
import json
from collections.abc import Callable
from datetime import timedelta
from typing import Any

from moto.core.base_backend import BackendDict
from moto.core.model_instances import reset_model_data
from moto.ebs.models import ebs_backends
from moto.ec2.models import ec2_backends

import autoscaling
import disks
import recorded_groups
import recording
import resources
import states
import status_checks
from account import DEFAULT_SETTINGS, Account, Fault, account, forget, forget_all, utc
from gateway import Answer, Request
from past import Past
from weather import Weather


def handle(request: Request) -> Answer:
    _, _, account_id, *rest = request.path.split("/")
    owner = account(account_id)
    try:
        if rest[:1] == ["snapshots"] and rest[2:] == ["tags"]:
            route: Callable[[Account, Any], Any] = lambda owner, tags: resources.replace_tags(owner, rest[1], tags)
        else:
            route = ROUTES[request.method, "/".join(rest)]
        with owner.lock:
            answer, status = route(owner, json.loads(request.body or "null")), 200
    except (KeyError, TypeError, ValueError) as error:
        answer, status = {"error": f"{request.method} {request.path}: {error!r}"}, 400
    return Answer(status, "application/json", json.dumps(answer).encode())


def put_settings(owner: Account, settings: dict[str, Any]) -> dict[str, Any]:
    if unknown := settings.keys() - DEFAULT_SETTINGS.keys():
        raise ValueError(f"unknown settings {unknown}")
    owner.settings |= settings
    return owner.settings


def put_clock(owner: Account, clock: dict[str, Any]) -> dict[str, Any]:
    owner.clock = clock["now"] and utc(clock["now"])
    if "behind" in clock:
        owner.behind = timedelta(seconds=clock["behind"])
    return clock


def get_call_counts(owner: Account, _: None) -> dict[str, int]:
    """The number of calls that have arrived, and the number of those before the first one that has not ended."""
    under_way = (n for n, call in enumerate(owner.calls) if call["ended"] is None)
    return {"arrived": len(owner.calls), "ended": next(under_way, len(owner.calls))}


def delete_calls(owner: Account, _: None) -> dict[str, Any]:
    owner.calls.clear()
    return {}


def post_faults(owner: Account, rule: dict[str, Any]) -> dict[str, Any]:
    owner.faults.append(Fault(rule))
    return {}


def get_faults(owner: Account, _: None) -> list[dict[str, Any]]:
    return [vars(fault) for fault in owner.faults]


def delete_faults(owner: Account, _: None) -> dict[str, Any]:
    owner.faults.clear()
    return {}


def put_weather(owner: Account, weather: dict[str, Any] | None) -> dict[str, Any]:
    # A listing must not show the state before this change.
    owner.weather, owner.past = weather and Weather(**weather), Past()
    return {}


def post_killed(owner: Account, process: dict[str, Any]) -> dict[str, Any]:
    owner.killed.add(process["session_token"])
    return {}


def delete_account(owner: Account, _: None) -> dict[str, Any]:
    forget(owner)
    if owner.groups:
        owner.groups.members.close()
    for backends in (ebs_backends, ec2_backends):
        backends.pop(owner.id, None)
    # moto also keeps a list of every object that it has made.
    reset_model_data()
    return {}


def delete_all_accounts() -> None:
    forget_all()
    # `BackendDict.reset` would first set up each region of each account again.
    for accounts in list(BackendDict._instances):
        for regions in list(accounts.values()):
            regions.clear()
        accounts.clear()
    reset_model_data()
    gc.collect()
    # What is left are caches, such as the models of services. The next collection can skip them.
    gc.freeze()


ROUTES: dict[tuple[str, str], Callable[[Account, Any], Any]] = {
    ("DELETE", ""): delete_account,
    ("GET", "healthz"): lambda owner, _: {"ok": True},
    ("PUT", "settings"): put_settings,
    ("PUT", "clock"): put_clock,
    ("GET", "calls"): lambda owner, _: owner.calls,
    ("GET", "calls/counts"): get_call_counts,
    ("DELETE", "calls"): delete_calls,
    ("POST", "faults"): post_faults,
    ("GET", "faults"): get_faults,
    ("DELETE", "faults"): delete_faults,
    ("PUT", "weather"): put_weather,
    ("POST", "killed"): post_killed,
    ("GET", "events"): lambda owner, _: owner.events,
    ("GET", "killed"): lambda owner, _: sorted(owner.killed),
    ("POST", "changes_left"): lambda owner, left: owner.changes_left.update(left),
    **autoscaling.ROUTES,
    **disks.ROUTES,
    **resources.ROUTES,
    **recording.ROUTES,
    **recorded_groups.ROUTES,
    **states.ROUTES,
    **status_checks.ROUTES,
}
