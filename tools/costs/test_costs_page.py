"""Checks the figures in docs/costs.md and the README against measured.json. `WRITE=1` regenerates the tables."""

import os
import re
import unittest
from datetime import datetime
from pathlib import Path

from storage_price import (
    DEFAULT_COPY_RETENTION,
    DEFAULT_RETENTION,
    MEASURED,
    EtcdWorkload,
    CostScenario,
    blank_volume_price,
    kept_points,
    monthly_copy_price,
    monthly_price,
)

REPOSITORY = Path(__file__).parents[2]
PAGE = REPOSITORY / "docs/costs.md"

# `main` and `events` of each cluster. The page says where these figures come from.
CLUSTERS = {
    "idle": (EtcdWorkload(log_mb_per_hour=2.7, database_mb=20), EtcdWorkload(log_mb_per_hour=0, database_mb=1)),
    "10 nodes": (EtcdWorkload(log_mb_per_hour=25, database_mb=50), EtcdWorkload(log_mb_per_hour=1, database_mb=2)),
    "100 nodes": (EtcdWorkload(log_mb_per_hour=160, database_mb=450), EtcdWorkload(log_mb_per_hour=10, database_mb=20)),
    "1,000 nodes": (
        EtcdWorkload(log_mb_per_hour=1510, database_mb=2000),
        EtcdWorkload(log_mb_per_hour=100, database_mb=200),
    ),
}
SCENARIOS = {
    "in the second month": CostScenario(month=2),
    "**after a year**": CostScenario(),
    "after a year, with 3 monthly points": CostScenario(retention=DEFAULT_RETENTION | {"keep-monthly": 3}),
    "after a year, without monthly points": CostScenario(retention=DEFAULT_RETENTION | {"keep-monthly": 0}),
    "after a year, with 8 GiB volumes": CostScenario(volume_gib=8),
}
COPY_INTERVAL_HOURS = (1, 2, 3, 4, 6, 8, 12, 24)
SHOWN_COPY_INTERVAL_HOURS = (1, 2, 6, 24)


def render_table(rows: list[list[str]]) -> str:
    head, *body = (f"| {' | '.join(row)} |\n" for row in rows)
    return head + "|---" * len(rows[0]) + "|\n" + "".join(body)


def price_table() -> str:
    rows = [["monthly cost per cluster", *CLUSTERS]]
    for name, scenario in SCENARIOS.items():
        rows.append([name, *(f"${monthly_price(etcds, scenario):.0f}" for etcds in CLUSTERS.values())])
    return render_table(rows)


def blank_volume_table() -> str:
    prices = [f"${blank_volume_price(etcds):.2f}" for etcds in CLUSTERS.values()]
    return render_table([["cost of one incident", *CLUSTERS], ["with the default retention", *prices]])


def copy_table() -> str:
    rows = [["copies per cluster and month", *CLUSTERS]]
    for hours in SHOWN_COPY_INTERVAL_HOURS:
        rows.append([f"`CopyInterval={hours}h`", *(f"${monthly_copy_price(etcds, hours):.0f}" for etcds in CLUSTERS.values())])
    return render_table(rows)


def cluster_table() -> str:
    rows = [["cluster", "`main` WAL per hour", "database", "`events` WAL per hour", "database"]]
    for name, etcds in CLUSTERS.items():
        sizes = [size for etcd in etcds for size in (etcd.log_mb_per_hour, etcd.database_mb)]
        rows.append([name, *(f"{size:,} MB" for size in sizes)])
    return render_table(rows)


class CostsPage(unittest.TestCase):
    def test_tables_are_up_to_date(self) -> None:
        page = PAGE.read_text()
        for computed in (price_table(), blank_volume_table(), copy_table(), cluster_table()):
            first_cell = computed.split("|")[1]
            [written] = re.findall(rf"^\|{re.escape(first_cell)}\|.*\n(?:\|.*\n)*", page, re.MULTILINE)
            page = page.replace(written, computed)
        if "WRITE" in os.environ:
            PAGE.write_text(page)
        self.assertEqual(PAGE.read_text(), page, "run `make costs`")

    def test_page_names_measured_versions(self) -> None:
        self.assertIn(f"etcd {MEASURED['etcd']} on Linux {MEASURED['linux']}", " ".join(PAGE.read_text().split()))

    def test_readme_prices_match(self) -> None:
        idle, small, large = (
            monthly_price(CLUSTERS[name], CostScenario()) for name in ("idle", "10 nodes", "100 nodes")
        )
        figures = f"${idle:.0f} a month if it is idle, ${small:.0f} with 10 nodes, and ${large:.0f} with 100"
        readme = " ".join((REPOSITORY / "README.md").read_text().split())
        self.assertTrue(figures in readme, f"the README must say: {figures}")

    def test_monthly_points_dominate_cost(self) -> None:
        without_monthly = CostScenario(retention=DEFAULT_RETENTION | {"keep-monthly": 0})
        for name in ("10 nodes", "100 nodes", "1,000 nodes"):
            with self.subTest(name):
                etcds = CLUSTERS[name]
                self.assertLess(monthly_price(etcds, without_monthly), monthly_price(etcds, CostScenario()) / 2)

    def test_default_retention_matches_template(self) -> None:
        for default in (DEFAULT_RETENTION, DEFAULT_COPY_RETENTION):
            retention = ",".join(f"{rule}={count}" for rule, count in default.items())
            self.assertIn(f"    Default: {retention}", (REPOSITORY / "template.yaml").read_text().splitlines())

    def test_copy_intervals_match_template(self) -> None:
        intervals = ", ".join(f"{hours}h" for hours in COPY_INTERVAL_HOURS)
        self.assertIn(f"    AllowedValues: [{intervals}]", (REPOSITORY / "template.yaml").read_text().splitlines())

    def test_keeps_only_points_on_interval(self) -> None:
        kept = kept_points(datetime(2026, 3, 10, 12), {"keep-last": 2, "keep-daily": 2}, interval_hours=8)
        self.assertEqual(kept, [datetime(2026, 3, 9, 16), datetime(2026, 3, 10, 0), datetime(2026, 3, 10, 8)])

    def test_keeps_latest_point_per_period(self) -> None:
        kept = kept_points(datetime(2026, 3, 10, 12), {"keep-hourly": 2, "keep-monthly": 2})
        self.assertEqual(kept, [datetime(2026, 2, 28, 23), datetime(2026, 3, 10, 11), datetime(2026, 3, 10, 12)])
