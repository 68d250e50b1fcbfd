"""Django's test runner, which also notes each test's outcome."""

import unittest

from django.test.runner import DiscoverRunner
from outcomes import note


class Result(unittest.TextTestResult):
    """Notes outcomes as they come."""

    def addSuccess(self, test):
        super().addSuccess(test)
        note("passed", test.id())

    def addExpectedFailure(self, test, err):
        super().addExpectedFailure(test, err)
        note("passed", test.id())

    def addSkip(self, test, reason):
        super().addSkip(test, reason)
        note("skipped", test.id())

    def addError(self, test, err):
        super().addError(test, err)
        note("failed", test.id())

    def addFailure(self, test, err):
        super().addFailure(test, err)
        note("failed", test.id())

    def addUnexpectedSuccess(self, test):
        super().addUnexpectedSuccess(test)
        note("failed", test.id())

    def addSubTest(self, test, subtest, err):
        super().addSubTest(test, subtest, err)
        if err is not None:
            note("failed", test.id())


class Runner(DiscoverRunner):
    """What TEST_RUNNER names."""

    def get_resultclass(self):
        return Result
