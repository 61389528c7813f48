"""Tests of the weather: its effects, the calls that it affects, and that a seed repeats it."""

import unittest
from typing import Any

from botocore.exceptions import ClientError

from testing import LocalAws, named
from weather import SORTS, Weather

CALLS = ("DescribeVolumes", "CreateTags", "CreateSnapshot") * 40


def forecast(seed: int, sort: str) -> list[dict[str, Any]]:
    weather = Weather(seed, sort, timeout_ms=100, lag_ms=100)
    return [weather.effect("ec2", action) for action in CALLS]


class InWeather(LocalAws):
    def setUp(self) -> None:
        super().setUp()
        self.function = self.client("ec2", session_token="a function")
        self.addCleanup(self.function.close)

    def weather(self, sort: str, lag_ms: int = 0) -> None:
        self.control("PUT", "weather", {"seed": 1, "sort": sort, "timeout_ms": 50, "lag_ms": lag_ms})

    def test_a_seed_makes_the_same_trouble_again(self) -> None:
        self.assertEqual(forecast(7, "mixed"), forecast(7, "mixed"))
        self.assertNotEqual(forecast(7, "mixed"), forecast(8, "mixed"))
        for sort in set(SORTS) - {"no-events"}:
            self.assertTrue(any(forecast(7, sort)) and not all(forecast(7, sort)), sort)

    def test_it_meets_functions_and_not_the_tests_themselves(self) -> None:
        self.weather("failing")
        failed = 0
        for _ in range(60):
            self.ec2.describe_volumes()
            try:
                self.function.describe_volumes()
            except ClientError:
                failed += 1
        self.assertTrue(5 < failed < 55, failed)

    def test_listings_show_what_was_there_a_while_ago(self) -> None:
        old = self.volume({"Name": "before"})
        self.weather("lagging", lag_ms=60_000)
        self.function.create_tags(Resources=[old], Tags=[{"Key": "Name", "Value": "after"}])
        new = self.volume()
        seen = {
            (len(volumes := self.function.describe_volumes()["Volumes"]), volumes[0]["Tags"][0]["Value"])
            for _ in range(60)
        }
        self.assertEqual(seen, {(1, "before"), (2, "after")})
        self.assertEqual([each["VolumeId"] for each in self.ec2.describe_volumes()["Volumes"]], [old, new])

    def test_odd_pages_have_everything_all_the_same(self) -> None:
        volumes = {self.volume() for _ in range(5)}
        self.weather("pages")
        lengths = set()
        for _ in range(40):
            pages = self.function.get_paginator("describe_volumes").paginate(Filters=[named("status", ["available"])])
            found = [each["VolumeId"] for page in pages for each in page["Volumes"]]
            self.assertEqual(set(found), volumes)
            lengths.add(len(found))
        self.assertTrue(5 in lengths and max(lengths) > 5, lengths)


if __name__ == "__main__":
    unittest.main()
