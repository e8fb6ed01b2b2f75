"""The ``kubectl sluice`` commands, and the commands that containers run."""
