"""Changes of a schema, each of which has to be accepted or refused."""

import itertools
import json
import re

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.contracts.model import is_compatible
from harness.simulation.subjects.contracts.schemas import LISTED_IDS, declare_versions
from harness.simulation.subjects.replays.episodes import apply_topic

_RULES = (
    ("Backward", "All"),
    ("Backward", "All"),
    ("Backward", None),
    ("Forward", None),
    ("Full", None),
    ("None", None),
)


class SchemaChanges(Subject):
    name = "changes"

    def prepare(self):
        self._numbers = itertools.count(1)

    def _change(self, key, fields):
        """Apply a change; whether the Topic has accepted it."""
        is_stored = self.simulation.edit(key, {"schema": fields}) is not None
        self.simulation.wait(1)
        return is_stored and self.simulation.is_ready(key)

    @action(1.5, always=True, rules=_RULES)
    def evolve(self, rules):
        """fastavro says which versions read each other's values."""
        (compatibility, against), shapes = rules, ["first"]
        schema = {"format": "Avro", "framing": "Confluent", "compatibility": compatibility}
        if against:
            schema |= {"against": against}
        schema |= declare_versions([(LISTED_IDS["first"], "first")])
        key = apply_topic(self.simulation, f"invoices-{next(self._numbers)}", {"schema": schema})
        for new in ("noted", "reordered", "strict", "regional"):
            is_due = all(
                is_compatible(new, old, compatibility) for old in (shapes if against == "All" else shapes[-1:])
            )
            if self._change(key, declare_versions([(LISTED_IDS[one], one) for one in (*shapes, new)])) != is_due:
                details = f"{new} after {shapes} with {rules}: {self.simulation.notices[-1].text}"
                self.simulation.violate("exactly the compatible changes of a schema are accepted", details)
            if is_due:
                shapes.append(new)

    @action(0.7, always=True)
    def confirm_unproven(self):
        """Nobody can tell in general whether one regular expression takes all that another does.

        The Topic sets no ``compatibility``, which means ``Backward``.
        """
        simulation = self.simulation
        first, second, third = (
            json.dumps({"type": "string", "pattern": one}) for one in ("^a+$", "^[ab]+$", "^[a-c]+$")
        )
        schema = {"format": "JSONSchema", "definition": first}
        key = apply_topic(simulation, f"codes-{next(self._numbers)}", {"schema": schema})
        outcomes = [self._change(key, {"definition": second})]
        if hinted := re.search(r"allowUnproven\W+(?:to\W+)?(\w{6,})", refusal := simulation.find_notices(key)[-1].text):
            outcomes += [self._change(key, {"definition": one, "allowUnproven": hinted[1]}) for one in (second, third)]
        if outcomes != [False, True, False]:
            simulation.violate(
                "an unproven change needs a consent, which allows only that version", f"{outcomes}: {refusal}"
            )
