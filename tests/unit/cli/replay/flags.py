"""Typical flags of ``sluice replay create``, for a Copy and for a Rewind."""

from dataclasses import replace

from sluice.cli.replay.create import ReplayFlags

REQUEST = ReplayFlags(
    name="february", cluster="demo", source="departures", target="again", start="Earliest", end="Latest"
)
REWIND = replace(REQUEST, source=None, target=None, start=None, end="-50", rewind="billing")
