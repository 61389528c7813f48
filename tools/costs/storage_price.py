"""Computes what the snapshots of one cluster cost in a month, from the blocks in measured.json.

The measurement traces a real etcd's writes to an ext4 loop device, formatted with etcd-manager's options. Its workload
sends large requests that change no keys, and retains five WAL files. This module applies the results to each retained
recovery point, assuming that backups began on new volumes. A volume's oldest snapshot stores every 512 KiB block ever
written, including those of deleted files. Later snapshots store the blocks written since the previous retained one.
"""

import json
import statistics
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from itertools import pairwise
from pathlib import Path

MEASURED = json.loads((Path(__file__).parent / "measured.json").read_text())

MB = 1_000_000
GIB = 1 << 30
EBS_BLOCK = 512 << 10
# The list price in us-east-1. A GB on AWS's bill is a GiB.
DOLLARS_PER_GIB = 0.05
MEMBERS = 3
# The price of copying from us-east-1 to most other regions.
TRANSFER_DOLLARS_PER_GIB = 0.02
# Block reads and Lambda time, from the verification row of docs/costs.md.
VERIFY_DOLLARS_PER_SNAPSHOT = 2.14 / 4320
HOURS_PER_MONTH = 720
# The size that mkfs gives the journal of a volume of 20 GiB. Smaller volumes have a smaller one.
JOURNAL_BYTES = 128 << 20

HOUR = timedelta(hours=1)
# Any day would do.
FIRST_BACKUP = datetime(2026, 1, 1)
# Each rule keeps the latest point in each of N periods. With hourly backups, keep-last equals keep-hourly.
PERIOD_KEYS: dict[str, Callable[[datetime], Hashable]] = {
    "keep-last": lambda time: time,
    "keep-hourly": lambda time: time,
    "keep-daily": lambda time: time.date(),
    "keep-weekly": lambda time: time.isocalendar()[:2],
    "keep-monthly": lambda time: (time.year, time.month),
}
DEFAULT_RETENTION = {"keep-last": 3, "keep-hourly": 24, "keep-daily": 7, "keep-weekly": 4, "keep-monthly": 12}
DEFAULT_COPY_RETENTION = {"keep-last": 4, "keep-daily": 7, "keep-weekly": 4}


@dataclass(frozen=True)
class EtcdWorkload:
    log_mb_per_hour: float
    database_mb: float


@dataclass(frozen=True)
class CostScenario:
    # The billing month. The first backup was at the start of month 1, on new volumes.
    month: int = 13
    volume_gib: int = 20
    retention: dict[str, int] = field(default_factory=DEFAULT_RETENTION.copy)
    interval_hours: int = 1


def kept_points(now: datetime, retention: dict[str, int], interval_hours: int = 1) -> list[datetime]:
    """Returns the times of the retained points, oldest first."""
    kept: set[datetime] = set()
    for rule, count in retention.items():
        newest_by_period: dict[Hashable, datetime] = {}
        time = now - now.hour % interval_hours * HOUR
        while len(newest_by_period) < count and time >= FIRST_BACKUP:
            newest_by_period.setdefault(PERIOD_KEYS[rule](time), time)
            time -= interval_hours * HOUR
        kept.update(newest_by_period.values())
    return sorted(kept)


def measured_blocks(volume_gib: int, column: str, log_mb: float) -> float:
    """Interpolates between two rows. The last row covers 90% of the volume, and is used for any larger WAL total."""
    rows = MEASURED["blocks_by_volume_gib"][str(volume_gib)]
    for below, above in pairwise(rows):
        if log_mb <= above["log_mb"]:
            share = (log_mb - below["log_mb"]) / (above["log_mb"] - below["log_mb"])
            return below[column] + share * (above[column] - below[column])
    return rows[-1][column]


def snapshot_bytes(etcd: EtcdWorkload, volume_gib: int, column: str, period: timedelta) -> float:
    """Returns the size of a snapshot that contains the writes of one period."""
    log = measured_blocks(volume_gib, column, etcd.log_mb_per_hour * (period / HOUR)) * EBS_BLOCK
    # Small writes change far more of the database and the journal than the measurement's large ones. Both are
    # overwritten in place, so their size is the most that they can add.
    return min(log + etcd.database_mb * MB + JOURNAL_BYTES, volume_gib * GIB)


def stored_bytes(etcd: EtcdWorkload, volume_gib: int, points: list[datetime]) -> float:
    """Returns the total size of a volume's snapshots: the oldest is full, and the others are incremental."""
    oldest = snapshot_bytes(etcd, volume_gib, "ever_written", points[0] - FIRST_BACKUP)
    return oldest + sum(snapshot_bytes(etcd, volume_gib, "changed", later - earlier) for earlier, later in pairwise(points))


def monthly_price(etcds: tuple[EtcdWorkload, ...], scenario: CostScenario) -> float:
    """Returns the monthly price in dollars, averaged over samples at noon each day."""
    years, month = divmod(scenario.month - 1, 12)
    first_noon = FIRST_BACKUP.replace(year=FIRST_BACKUP.year + years, month=month + 1, hour=12)
    sizes = []
    for day in range(30):
        points = kept_points(first_noon + timedelta(days=day), scenario.retention, scenario.interval_hours)
        sizes.append(sum(MEMBERS * stored_bytes(etcd, scenario.volume_gib, points) for etcd in etcds))
    return statistics.mean(sizes) / GIB * DOLLARS_PER_GIB


def monthly_copy_price(etcds: tuple[EtcdWorkload, ...], interval_hours: int) -> float:
    """Returns the monthly price in dollars of storing, transferring and verifying a cluster's copies."""
    scenario = CostScenario(retention=DEFAULT_COPY_RETENTION, interval_hours=interval_hours)
    copies_per_etcd = MEMBERS * HOURS_PER_MONTH / interval_hours
    changed = sum(snapshot_bytes(etcd, scenario.volume_gib, "changed", interval_hours * HOUR) for etcd in etcds)
    transfer = copies_per_etcd * changed / GIB * TRANSFER_DOLLARS_PER_GIB
    verification = copies_per_etcd * len(etcds) * VERIFY_DOLLARS_PER_SNAPSHOT
    return monthly_price(etcds, scenario) + transfer + verification


def blank_volume_price(etcds: tuple[EtcdWorkload, ...]) -> float:
    """Returns the price in dollars of keeping every point for 30 days, when a year-old cluster gets blank volumes."""
    scenario = CostScenario()
    incident = FIRST_BACKUP.replace(year=FIRST_BACKUP.year + 1, day=15, hour=12)
    held = kept_points(incident, scenario.retention)
    extra = []
    for day in range(1, 31):
        # The last point of the old volumes is kept in any case.
        kept_anyway = {incident, *kept_points(incident + timedelta(days=day), scenario.retention)}
        remaining = [point for point in held if point in kept_anyway]
        sizes = (stored_bytes(it, scenario.volume_gib, held) - stored_bytes(it, scenario.volume_gib, remaining) for it in etcds)
        extra.append(MEMBERS * sum(sizes))
    return statistics.mean(extra) / GIB * DOLLARS_PER_GIB
