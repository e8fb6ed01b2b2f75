"""The API server's validation and admission of changes to PersistentVolumeClaims."""

from harness.simulation.kubernetes.errors import ApiError, FieldError, refuse_as_invalid
from harness.simulation.kubernetes.store import StoredObject
from harness.simulation.kubernetes.values import omit
from sluice.api.objects import Key
from sluice.api.resources import parse_quantity

_ATTRIBUTES = "volumeAttributesClassName"
_SIZE = "spec.resources.requests.storage"


def _read_request(claim):
    return parse_quantity(claim.get("spec", {}).get("resources", {}).get("requests", {}).get("storage", 0))


class ClaimRules:
    """Validation and admission of claims, as in Kubernetes 1.34.

    Attributes:
        knows_attributes: false for Kubernetes 1.30, which drops ``volumeAttributesClassName`` without a warning.
        largest: the maximum of a LimitRange, as a quantity.
    """

    def __init__(self, store):
        self._store = store
        self.knows_attributes, self.largest = True, None

    def admit(self, request, new, old):
        """The claim as it is stored; raises the API server's refusal."""
        if request.kind.name != "PersistentVolumeClaim" or request.subresource:
            return new
        before = old.body if old else {}
        if not self.knows_attributes and _ATTRIBUTES not in before.get("spec", {}):
            new = StoredObject({**new.body, "spec": omit(new.body["spec"], _ATTRIBUTES)}, new.owners)
        if old and (errors := list(_validate_change(new.body, before))):
            raise refuse_as_invalid(request.kind, old.key.name, errors)
        if _read_request(new.body) > _read_request(before) and (why := self._explain_refusal(new.body, before)):
            raise ApiError(403, "Forbidden", f'persistentvolumeclaims "{new.key.name}" is forbidden: {why}')
        return new

    def _explain_refusal(self, claim, before):
        if self.largest and _read_request(claim) > parse_quantity(self.largest):
            size = claim["spec"]["resources"]["requests"]["storage"]
            return f"maximum storage usage per PersistentVolumeClaim is {self.largest}, but request is {size}"
        found = self._store.find(Key("StorageClass", "", claim["spec"].get("storageClassName", "")))
        if before and not (found and found.body.get("allowVolumeExpansion")):
            return (
                "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must "
                "support resize"
            )
        return None


def _validate_change(claim, before):
    status, size = before.get("status", {}), _read_request(claim)
    attributes, previous = (one.get("spec", {}).get(_ATTRIBUTES) for one in (claim, before))
    if status.get("phase") != "Bound" and (size, attributes) != (_read_request(before), previous):
        yield FieldError("spec", "Forbidden", "spec is immutable after creation except for bound claims")
    elif size < _read_request(before) and size <= parse_quantity(status.get("capacity", {}).get("storage", 0)):
        yield FieldError(_SIZE, "Forbidden", "field can not be less than status.capacity")
