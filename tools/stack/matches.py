"""Says whether event rules would match events. Each line of standard input has [[pattern, event], ...], and its answer is a
line with [true, ...]."""

import json
import sys

from moto.events.models import EventPattern

for line in sys.stdin:
    pairs = json.loads(line)
    print(json.dumps([EventPattern.load(json.dumps(pattern)).matches_event(event) for pattern, event in pairs]), flush=True)
