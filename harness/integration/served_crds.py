"""The CRDs on an API server that tests share."""

from functools import cache

from harness.integration.waiting import eventually
from sluice.api.base import API_VERSION
from sluice.api.crd import Schema, crds
from sluice.api.objects import KINDS
from sluice.kube.client import Kube


async def serve_crds(kube: Kube) -> None:
    """Have the API server serve the CRDs as they are in the models, whatever a test before has left.

    Those that are right aren't applied again: the API server would check each of their rules anew.
    """
    for body in make_crds():
        await kube.ensure(body)

    async def are_served() -> bool:
        return await kube.served_kinds(API_VERSION) >= set(KINDS)

    await eventually(are_served, "the CRDs are served")


@cache
def make_crds() -> tuple[Schema, ...]:
    """The CRDs of the models, made once: that takes a fifth of a second."""
    return tuple(crds().values())
