"""Expressions that fit the schema of ``orders`` or don't, in ReplayJobs that are created while that schema changes."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER_REF
from harness.simulation.subjects.contracts.model import SHAPES, list_fields
from harness.simulation.subjects.contracts.schemas import ORDERS
from sluice.api.objects import Key

_JOB = Key("ReplayJob", ORDERS.namespace, "tried")
_SUGGESTED = "Did you mean: "
_MISTAKES = {
    "value.id == '17'": "value.id == 17",
    "value.status != 'SHIPED'": "value.status != 'SHIPPED'",
    "value.status in ['NEW', 'cancelled']": "value.status in ['NEW', 'CANCELLED']",
    "has(value.amout)  && value.amout > 1": "has(value.amount)  && value.amount > 1",
    "timestamp > '2026-01-01'": "timestamp > timestamp('2026-01-01T00:00:00Z')",
}
"""With what was meant. They are mistakes in every version."""
_CAN_BE_TRUE = {
    "value.id == 17.0 && value.amount > 1": lambda _: True,
    "value.note == 'note 1'": lambda shape: "note" in list_fields(shape),
    "value.region.startsWith('e')": lambda shape: "region" in list_fields(shape),
    "value.status == 'PAID'": lambda shape: "PAID" in SHAPES[shape]["fields"][-2]["type"]["symbols"],
}
"""Whether a value in the shape of a version can match."""


class CheckedExpressions(Subject):
    name = "expressions"

    @action(3, cel=(*_MISTAKES, *_CAN_BE_TRUE), when=lambda subject, **_: subject.simulation.faults.is_calm())
    def try_expression(self, cel):
        """The ReplayJob's target doesn't exist, and it is deleted at once: only its admission matters."""
        simulation, began = self.simulation, self.simulation.now
        is_answered = simulation.kubernetes.webhooks is not None
        refusal, warnings = self._create(cel)
        shapes = {state.shape for state in simulation.schemas.list_states(began - 1)}
        if simulation.schemas.is_misled or None in shapes:
            return
        fits = {cel in _CAN_BE_TRUE and _CAN_BE_TRUE[cel](shape) for shape in shapes}
        if refusal and fits == {True}:
            simulation.violate("an expression that can be true isn't refused", f"{cel} for {shapes}: {refusal}")
        is_checked = is_answered and simulation.kubernetes.webhooks and "weren't checked" not in warnings
        if not refusal and fits == {False} and is_checked:
            simulation.violate("an expression that can never be true is refused", f"{cel} for {shapes}: {warnings}")
        if refusal and cel in _MISTAKES:
            suggested = refusal.partition(_SUGGESTED)[2]
            if suggested != _MISTAKES[cel] or self._create(suggested)[0]:
                simulation.violate("a refusal has the expression that would work", f"{cel}: {refusal}")

    def _create(self, cel):
        """The refusal for the expression, if there is one, and the warnings."""
        simulation, earlier = self.simulation, len(self.simulation.notices)
        spec = {"clusterRef": CLUSTER_REF, "source": {"topic": ORDERS.name}, "target": {"topic": "nowhere"}}
        if simulation.apply(*_JOB, spec | {"dryRun": True, "select": {"value": {"cel": cel}}}):
            simulation.delete(_JOB)
        told = [one for one in simulation.notices[earlier:] if one.key == _JOB]
        refusals = [one.text for one in told if one.source == "refusal" and "spec.select.value.cel" in one.text]
        return " ".join(refusals), " ".join(one.text for one in told if one.source == "warning")
