"""``kubectl sluice dashboard``: a web page, and the server on the user's computer that provides its data."""
