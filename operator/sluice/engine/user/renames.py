"""A renamed User: its successor takes over the status and the Secret, and nothing changes in Kafka.

The order of writes is: the successor's finalizer, the open requests, the status, the Secret. The old User keeps its
finalizer until all that is done, so an interrupted takeover is continued.
"""

from collections.abc import Sequence

from sluice.api.base import API_VERSION
from sluice.api.objects import ConsumerGroup, Key, User, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.finalizers import add_finalizer, read_fresh
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.renames import (
    Rename,
    inherit_status,
    list_renames,
    require_takeover,
    run_for_successors,
    wait_for_successor,
)
from sluice.engine.user.secret import delete_user_secret, find_own_secret, list_secret_names
from sluice.manifests.client_config import change_secret_owner
from sluice.plan.backpressure.user_quota import refers_to_user
from sluice.plan.user.renames import (
    describe_takeover,
    explain_remaining_user,
    explain_unfit_successor,
    list_open_requests,
    original_name,
)


async def take_over_users(context: Context, keys: Sequence[Key]) -> dict[Key, Exception]:
    """Let those of these Users that succeed a deleted User take over from it. Returns the errors."""
    return await run_for_successors(context, keys, _take_over)


async def _take_over(context: Context, rename: Rename[User]) -> None:
    if not rename.old.deleting:
        return
    if rename.is_due:
        await add_finalizer(context, rename.new)
        await _copy_open_requests(context, rename)
        first_name = original_name(rename.old)
        names = {"originalName": None if first_name == rename.new.name else first_name}
        await inherit_status(context, rename, describe_takeover(rename.old), names)
        context.enqueue(rename.old.key)
    new = await read_fresh(context, rename.new)
    for name in list_secret_names(new):
        secret = await find_own_secret(context, rename.old, name)
        if secret is not None:
            await context.kube.patch("v1", "Secret", new.namespace, name, change_secret_owner(secret, new.name))
            context.enqueue(rename.old.key)


async def _copy_open_requests(context: Context, rename: Rename[User]) -> None:
    """A revocation that was requested just before the rename must still end the credentials."""
    if requests := list_open_requests(rename.old, rename.cluster):
        patch = {"metadata": {"uid": rename.new.uid, "annotations": requests}}
        context.index.put(await context.kube.patch(API_VERSION, *rename.new.key, patch))


async def leave_to_successor(context: Context, user: User) -> bool:
    """Whether a successor has taken over from this deleted User, so that nothing may be removed from Kafka.

    Raises:
        WaitingError: the takeover isn't complete, or other objects still refer to this User.
    """
    require_takeover(context, user.key)
    rename = next((found for found in list_renames(context, user.key) if found.old.key == user.key), None)
    if rename is None:
        return False
    for name in list_secret_names(user):
        if name not in list_secret_names(rename.new):
            await delete_user_secret(context, user, name)
        elif await find_own_secret(context, user, name) is not None:
            raise wait_for_successor(context, rename)
    groups = _list_slowing_groups(context, rename)
    why = explain_remaining_user(user, rename.new.key, rename.cluster, groups)
    if why is not None:
        raise WaitingError(Reason.PROGRESSING, why)
    return True


def _list_slowing_groups(context: Context, rename: Rename[User]) -> list[ConsumerGroup]:
    bodies = context.index.of_cluster(rename.cluster.key, "ConsumerGroup")
    groups = [get_readable(context, key_of(body)) for body in bodies if "backpressure" in body["spec"]]
    return [group for group in groups if group is not None and refers_to_user(group, rename.old)]


def add_rename_advice(context: Context, user: User, owner: Key, conflict: UserError) -> UserError:
    """Add to a name conflict within one namespace what the deletion of the owner would mean for its clients."""
    old = get_readable(context, owner)
    if old is None or old.deleting or old.namespace != user.namespace:
        return conflict
    renames = list_renames(context, user.key)
    cluster = context.clusters.resolve(user.spec.cluster_ref, user.namespace)
    if any(rename.new.key == user.key for rename in renames):
        advice = f"If you delete {owner}, this User takes over its credentials"
    elif (why := explain_unfit_successor(old, user, cluster)) is not None:
        advice = f"If you delete {owner}, its credentials stop working. This User can't take them over, because {why}"
    else:
        return conflict
    return UserError(conflict.reason, f"{conflict.message}. {advice}")
