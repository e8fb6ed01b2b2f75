"""The ``sluice`` command of this tree, as a process: ``python -m harness.integration.sluice_command …``."""

from sluice.cli.main import app

if __name__ == "__main__":
    app()
