"""The values of the rebalance annotation that admission accepts, and that the operator acts on."""

from sluice.api.body import Body, annotations_of, spec_of
from sluice.api.objects import Cluster
from sluice.api.placement import REBALANCE_ANNOTATION
from sluice.api.rebalance_request import parse_rebalance_request
from sluice.plan.admission_verdict import AdmissionVerdict
from sluice.plan.replicas.rebalance_messages import explain_malformed_request


def review_rebalance_request(body: Body, old: Body | None) -> AdmissionVerdict:
    """Reject a new request whose options are malformed, or that has options for an external cluster."""
    value = _read_value(body)
    if value is None or value == _read_value(old):
        return AdmissionVerdict([], [])
    try:
        request = parse_rebalance_request(value)
    except ValueError as error:
        return AdmissionVerdict([f"the annotation {REBALANCE_ANNOTATION} is invalid: {error}"], [])
    if request.has_options and "external" in spec_of(body):
        why = f"Sluice rebalances only the clusters that it runs, so remove the annotation {REBALANCE_ANNOTATION}"
        return AdmissionVerdict([why], [])
    return AdmissionVerdict([], [])


def read_rebalance_token(cluster: Cluster) -> str | None:
    """The value of the rebalance annotation. A malformed value counts as none, so it stops a running rebalance."""
    value = cluster.annotations.get(REBALANCE_ANNOTATION) or None
    return None if explain_malformed_request(value) else value


def _read_value(body: Body | None) -> str | None:
    return annotations_of(body).get(REBALANCE_ANNOTATION)
