"""The code behind ``make demo`` and the demos of a disaster and a switchover, which run Sluice on one computer."""
