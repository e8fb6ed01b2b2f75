"""``kubectl sluice dashboard``: a page on this machine, and the server behind it."""
