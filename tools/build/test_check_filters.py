import unittest

from check_filters import Command, Test, find_problems

TESTS = [Test("lib", "fast"), Test("lib", "slow"), Test("scenarios", "real", is_ignored=True)]


class Filters(unittest.TestCase):
    def count_problems(self, long: str = "--lib -- slow", other: str = "--test scenarios -- --ignored real") -> int:
        main = [Command.parse(line.split()) for line in ["--locked --lib -- --skip slow", long]]
        return len(find_problems(TESTS, main, [Command.parse(other.split())]))

    def test_targets_that_cover_every_test_pass(self) -> None:
        self.assertEqual(self.count_problems(), 0)

    def test_filter_without_a_match_is_reported(self) -> None:
        for stale in ["renamed", "--skip renamed", "real"]:
            self.assertEqual(self.count_problems(long=f"--lib -- slow {stale}"), 1, stale)

    def test_test_without_a_target_is_reported(self) -> None:
        self.assertEqual(self.count_problems(long="--lib -- fast"), 1)
        self.assertEqual(self.count_problems(other="--test scenarios --"), 1)
