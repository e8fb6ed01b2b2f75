"""Stories of stuck groups, and of skips whose group gets past the record before its consumers stop."""

import pytest

from harness.simulation.history import story
from harness.simulation.subjects.policies.running_groups import CHANGES
from harness.simulation.subjects.starts.skips import COMMITTERS, READS_ON, WAYS


@pytest.mark.parametrize("how", WAYS)
@pytest.mark.parametrize("reads_on", READS_ON)
def test_a_skip_never_moves_the_group_back_and_can_be_undone(how, reads_on):
    with story("starts", 1) as simulation:
        simulation.skips.skip_record(how=how, reads_on=reads_on, in_both=reads_on > 1)
        assert any(one.reason == "Undone" for one in simulation.notices)


@pytest.mark.parametrize("committer", COMMITTERS)
def test_a_skip_is_offered_unless_the_member_is_committing_elsewhere(committer):
    with story("starts", 1) as simulation:
        simulation.skips.stall(committer=committer)
        assert any(one.reason == "NoCommits" for one in simulation.notices)


@pytest.mark.parametrize("to", ["time", "offset"])
@pytest.mark.parametrize("change", CHANGES)
def test_an_approved_skip_never_moves_the_group_back(to, change):
    with story("policies", 1) as simulation:
        simulation.running.rewind_running_group(to=to, change=change, only_forward=True)
        assert any(one.reason == "Approved" for one in simulation.notices)
