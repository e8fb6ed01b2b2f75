"""The decisions of a primary's operator when its standby is promoted, such as how the primary is closed."""
