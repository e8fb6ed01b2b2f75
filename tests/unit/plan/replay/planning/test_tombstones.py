"""A filter can't recognize the copies of an earlier range if the replay changes what it reads."""

import pytest

from sluice.plan.replay.planning.tombstones import explain_unknown_keys
from tests.unit.plan.replay.planning.plan_inputs import KEPT, make_input, spec

MIGRATED = {"target": {"topic": "target", "schema": "Migrate", "migrations": [{"fromVersion": 1, "cel": "{'a': 1}"}]}}


@pytest.mark.parametrize(
    ("cel", "changes", "is_refused"),
    [
        ("value.country == 'SE'", MIGRATED, True),
        ("headers.country == 'SE'", MIGRATED, False),
        ("headers.country == 'SE'", {"headers": {"rename": {"country": "land"}}}, True),
        ("headers.country == 'SE'", {"headers": {"drop": ["trace"]}}, False),
    ],
)
def test_only_a_change_of_what_the_expression_reads_hides_earlier_copies(cel, changes, is_refused):
    reason = explain_unknown_keys(spec(select={"value": {"cel": cel}}, **changes), make_input(KEPT))

    assert (reason is not None) is is_refused
