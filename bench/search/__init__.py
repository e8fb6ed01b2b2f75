"""How fast `topic search` finds records, compared with kcat, and how soon `topic timeline` answers."""
