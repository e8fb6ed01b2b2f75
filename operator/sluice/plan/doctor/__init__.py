"""The checks of ``sluice doctor``, which derive findings from objects that the command has collected."""
