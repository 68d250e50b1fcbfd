import pytest
from soak import soak


def test_everything_at_once(seed, pytestconfig):
    if findings := soak(seed, pytestconfig.option.seconds, pytestconfig.option.faults):
        # At once, because pytest reports only after the last seed.
        print(*findings, sep="\n", flush=True)
        pytest.fail(findings[0], pytrace=False)
