"""Measures of what the histories leave out: spec fields, enum values, and pairs of features on one topic.

    python -m harness.simulation.coverage --theme replays --field 'ReplayJob.select.*'

It isn't enough that a history sets a field. The field counts as drawn only if a check depends on it: the history runs a
second time with an operator that misreads this one field, and must then break a promise. ``drawn.tsv`` names such a
history for each field, and ``undrawn.py`` gives the reason for each field that has none.
"""
