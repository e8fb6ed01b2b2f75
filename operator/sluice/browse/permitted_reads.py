"""Reads a Kubernetes object, and raises the caller's own error if the user doesn't have the permission."""

from sluice.api.body import Body
from sluice.api.objects import Key
from sluice.browse.session import BrowseError
from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError


async def get_if_permitted(kube: Kube, version: str, key: Key, refusal: BrowseError) -> Body | None:
    """Return the object, or None if it doesn't exist. Raises ``refusal`` if the person may not read it."""
    try:
        return await kube.get(version, *key)
    except ForbiddenError as error:
        if error.code == 401:  # the person isn't logged in, so asking for a permission wouldn't help
            raise
        raise refusal from error
