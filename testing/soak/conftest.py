"""The options of `run`. Their defaults are the short form."""

import signal

import pytest
from faults import FAULTS


def seeds(text: str) -> range:
    first, _, last = text.partition("..")
    if int(last or first) < int(first):
        raise ValueError(text)
    return range(int(first), int(last or first) + 1)


def faults(text: str) -> list[str]:
    kinds = [kind for kind in text.split(",") if kind != "none"]
    if not set(kinds) <= set(FAULTS):
        raise ValueError(text)
    return kinds


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--seeds", type=seeds, default="12", help="a seed, or the first and the last, as in 1..20")
    parser.addoption("--seconds", type=float, default=40, help="how long the actors work for each seed")
    parser.addoption("--faults", type=faults, default=list(FAULTS), help=f"none, or some of {','.join(FAULTS)}")


def pytest_configure() -> None:
    # So that `timeout` also ends the nodes.
    signal.signal(signal.SIGTERM, signal.default_int_handler)


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "seed" in metafunc.fixturenames:
        metafunc.parametrize("seed", metafunc.config.option.seeds)
