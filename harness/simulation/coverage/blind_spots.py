"""The fields, enum values and pairs of features that a number of histories have left out."""

from harness.simulation.coverage.fields import FieldRecorder, list_enum_values, list_fields
from harness.simulation.coverage.pairs import PairRecorder, list_pairs


class BlindSpots:
    RECORDERS = (FieldRecorder, PairRecorder)
    """Draw histories with these."""

    def __init__(self):
        self._fields, self._enum_values, self._pairs = set(list_fields()), set(list_enum_values()), set(list_pairs())

    def remove_seen(self, history):
        if history.recorders:  # it has none if it failed before its first act
            fields, pairs = (history.recorders[recorder.name] for recorder in self.RECORDERS)
            self._fields -= fields.fields
            self._enum_values -= fields.enum_values
            self._pairs -= pairs.pairs

    def report(self):
        return {
            "fields_never_set": sorted(self._fields),
            "enum_values_never_set": sorted(self._enum_values),
            "pairs_never_met": sorted(map(" and ".join, self._pairs)),
        }
