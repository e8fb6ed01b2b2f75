"""The record key to erase: read from its Secret in each reconciliation, shown only as an HMAC, deleted at the end."""

import hmac
from dataclasses import dataclass, field

from sluice.api.body import status_of
from sluice.api.erasure import SECRET_KEY, SECRET_TYPE
from sluice.api.objects import Erasure
from sluice.api.reasons import Reason
from sluice.engine.runtime.erasure_hmac import decode_key_entry, read_hmac_key
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.plan.erasure.steps import poll_interval


@dataclass(frozen=True)
class RecordKey:
    """The record key to erase, which no log or traceback shows, and its HMAC."""

    value: bytes = field(repr=False)
    hmac: str


async def read_key(context: Context, erasure: Erasure) -> RecordKey | None:
    """Read the record key from the Erasure's Secret; None if the Secret was deleted after the topic was searched.

    Raises:
        WaitingError: the Secret isn't there yet.
        UserError: the Secret has the wrong type, or no key.
    """
    name = erasure.spec.secret_name
    again = poll_interval(erasure.created, context.clock())
    body = await context.kube.get("v1", "Secret", erasure.namespace, name)
    if body is None and erasure.status.plan is not None:
        return None
    form = f"with type {SECRET_TYPE}, and the record key in the field {SECRET_KEY}"
    if body is None:
        raise WaitingError(Reason.PROGRESSING, f"Secret {name} doesn't exist yet: create it {form}", again)
    if body.get("type") != SECRET_TYPE or not (value := decode_key_entry(body)):
        raise UserError(
            Reason.INVALID_SPEC,
            f"Secret {name} has the wrong type or contains no key: create it again {form}",
            again,
        )
    return RecordKey(value, hmac.new(await read_hmac_key(context, erasure.namespace), value, "sha256").hexdigest())


async def delete_key(context: Context, erasure: Erasure) -> None:
    """Delete the Secret with the record key, unless another unfinished Erasure uses the same Secret."""
    name = erasure.spec.secret_name
    for other in context.index.list(erasure.key.kind):
        meta = other["metadata"]
        if (
            (meta["namespace"], other["spec"].get("secretName")) == (erasure.namespace, name)
            and meta["uid"] != erasure.uid
            and "result" not in status_of(other)
        ):
            return
    body = await context.kube.get("v1", "Secret", erasure.namespace, name)
    if body is not None and body.get("type") == SECRET_TYPE:
        await context.kube.delete("v1", "Secret", erasure.namespace, name, uid=body["metadata"]["uid"])
