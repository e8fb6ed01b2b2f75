"""The ``kubectl sluice replay`` commands, which create, follow and control replays, and ``kubectl sluice audit``."""
