"""The ``kubectl sluice archive`` commands, which show, read and verify archives, and replace their keys."""
