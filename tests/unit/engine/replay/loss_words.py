"""Find words in a replay's messages that suggest a loss of records."""

import re
from typing import Final

from harness.simulated_engine.world import World
from sluice.api.objects import ReplayJob
from sluice.cli.replay.watch import describe_ending
from tests.unit.engine.replay.replays import JOB

LOSS: Final = re.compile(
    r"\b(nothing|lost|loss|missing|left out|skip\w*|dropped|deleted|gone|unread|never|fail\w*|warn\w*|twice"
    r"|(?:was|were|is|are|could|can)(?:n't|'t| not))\b"
)


def find_losses(world: World) -> list[str]:
    """The words of loss in the conditions, and in the last line of ``replay watch``."""
    job: ReplayJob | None = world.context.index.resource(JOB)
    assert job is not None
    return LOSS.findall(" ".join([describe_ending(job), *(condition.message for condition in job.status.conditions)]))
