"""An operator in the Lambda console who reads only each response's `summary`."""

import re
from collections.abc import Callable

from running_stack import Json, RunningStack

# A manual restore ignores the event under `recover`.
NEXT_EVENT = re.compile(r"the event under `(plan|verify|apply|then)` to the `(\w+)` function")
MAX_INVOCATIONS = 8


def named_event(summary: str) -> tuple[str, str] | None:
    """Returns the response key of the next event and the function to send it to, if the summary names one."""
    events = NEXT_EVENT.findall(summary)
    assert len(events) <= 1, f"the summary names several events: {summary}"
    return events[0] if events else None


def follow_summaries(stack: RunningStack, event: Json, stop_nodes: Callable[[], None]) -> list[Json]:
    """Starts with the `plan` function, and returns all responses up to the first apply or the last named event."""
    responses = [stack.send("plan", event)]
    while next_event := named_event(responses[-1]["summary"]):
        assert len(responses) < MAX_INVOCATIONS, [response["summary"] for response in responses]
        key, function = next_event
        before_event = NEXT_EVENT.split(responses[-1]["summary"])[0]
        if "stop the control-plane nodes" in before_event.lower():
            stop_nodes()
        responses.append(stack.send(function, responses[-1][key]))
        if key == "apply":
            break
    return responses
