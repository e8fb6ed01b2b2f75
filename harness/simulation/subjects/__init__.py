"""Acts and checks, by subject."""
