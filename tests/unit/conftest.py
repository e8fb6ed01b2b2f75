"""Each test's patches end with it."""

import pytest

from harness.simulated_engine.patches import UNTIL_TEST_ENDS


@pytest.fixture(autouse=True)
def undo_patches():
    with UNTIL_TEST_ENDS:
        yield
