"""Delays and lags, on a simulated clock that the test advances."""

import socket
import struct
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from botocore.exceptions import ConnectionClosedError

from clock import BASE, SECOND, Simulated
from testing import LocalAws

START = 1_800_000_000 * SECOND


class OnASimulatedClock(LocalAws):
    def setUp(self) -> None:
        super().setUp()
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "state").write_bytes(struct.pack("qqq", START, 0, 0))
        self.clock = Simulated(folder)
        self.threads = self.enterContext(ThreadPoolExecutor(4))
        self.timers = self.enterContext(socket.create_server(self.clock.timers, family=socket.AF_UNIX))
        self.timers.settimeout(600)
        self.volume()
        assert self.server.stdout, "it is piped"
        print(folder, file=self.server.stdin, flush=True)
        self.assertEqual(self.server.stdout.readline(), "ready\n")

    def advance(self, seconds: int) -> None:
        self.clock.state[BASE] += seconds * SECOND

    def next_timer(self, seconds: int) -> socket.socket:
        """Waits until the server sets a timer, which must be for this duration."""
        timer = self.enterContext(self.timers.accept()[0])
        timer.settimeout(600)
        self.assertEqual(struct.unpack("q", timer.recv(8)), (self.clock.nanoseconds() + seconds * SECOND,))
        return timer

    def test_a_scenario_begins_without_the_earlier_accounts(self) -> None:
        self.assertEqual(self.control("GET", "calls"), [])
        self.assertEqual(self.ec2.describe_volumes()["Volumes"], [])

    def test_a_late_snapshot_is_listed_after_its_delay(self) -> None:
        volume = self.volume()
        self.fault("CreateSnapshot", {"late": {"seconds": 40}})
        with self.assertRaises(ConnectionClosedError):
            self.snapshot(volume)
        self.advance(39)
        self.assertEqual(self.snapshots(), [])
        self.advance(1)
        self.assertEqual(len(self.snapshots()), 1)

    def test_delays_overlap(self) -> None:
        self.fault("DescribeVolumes", {"delay_ms": 3000, "when": "after"}, times=None)
        calls = [self.threads.submit(self.ec2.describe_volumes) for _ in range(4)]
        timers = [self.next_timer(seconds=3) for _ in calls]
        self.assertFalse(any(call.done() for call in calls))
        for timer in timers:
            timer.send(b"1")
        self.assertEqual([call.result()["Volumes"] for call in calls], [[]] * 4)

    def test_only_the_matching_call_to_s3_is_delayed(self) -> None:
        s3, where = self.client("s3"), {"Bucket": "backups", "Key": "a"}
        s3.create_bucket(Bucket="backups")
        s3.put_object(**where, Body=b"data")
        self.fault("GetObject", {"delay_ms": 3000, "when": "after"}, where={"Range": "bytes=0-0"})
        self.assertEqual(s3.get_object(**where)["Body"].read(), b"data")
        delayed = self.threads.submit(s3.get_object, **where, Range="bytes=0-0")
        self.next_timer(seconds=3).send(b"1")
        self.assertEqual(delayed.result()["Body"].read(), b"d")

    def test_every_listing_has_a_change_once_the_lag_is_over(self) -> None:
        function = self.client("ec2", session_token="function")
        self.control("PUT", "weather", {"seed": 1, "sort": "lagging", "timeout_ms": 50, "lag_ms": 60_000})
        self.volume()
        self.advance(60)
        self.assertEqual({len(function.describe_volumes()["Volumes"]) for _ in range(40)}, {1})
