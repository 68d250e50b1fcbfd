"""Writes the outcome of each test to the file that SUITE_OUTCOMES names.

A plugin of pytest (-p outcomes); Django's runner calls `note` itself. A test may have several lines: the worst counts.
"""

import os
import re

# SQLAlchemy puts the server's version behind the names of classes: AClass_postgresql+psycopg_15_18.
SERVER_VERSION = re.compile(r"(?<=_postgresql\+psycopg)(_\d+)+(?=::)")


def note(outcome, test):
    """Adds a line."""
    test = SERVER_VERSION.sub("", test)
    with open(os.environ["SUITE_OUTCOMES"], "a", encoding="utf-8") as file:
        file.write(f"{outcome} {test}\n".replace("\n", " ").rstrip() + "\n")


def pytest_runtest_logreport(report):
    """Called for setup, call and teardown of each test."""
    if report.when == "call" or report.outcome != "passed":
        # What is expected to fail, and does, is as it should be.
        outcome = "passed" if hasattr(report, "wasxfail") else report.outcome
        note(outcome, report.nodeid)


def pytest_collectreport(report):
    """Files that cannot be read."""
    if report.failed:
        note("failed", report.nodeid)
