"""Changes of the User ``billing`` and of its cluster, and the access that Kafka grants afterwards."""

from copy import deepcopy
from unittest.mock import patch

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from tests.unit.engine.user.users import SCRAM, SECRET_KEY, USER_KEY, annotate_user, put_external_cluster, put_user_spec

OTHER_MECHANISM = "SCRAM-SHA-256"


def edit_user(world: World, **spec) -> None:
    put_user_spec(world, {**world.get(USER_KEY)["spec"], **spec})


def edit_unseen(world: World, key: Key = USER_KEY) -> None:
    """Change the spec of a User or of the cluster, and don't tell the operator."""
    change = {"allowedNamespaces": ["ns", "new"]} if key == CLUSTER else {"quotas": {"consumerByteRate": 77}}
    world.kubernetes.merge(*key, {"spec": change})


def edit_cluster(world: World, **spec) -> None:
    world.merge(CLUSTER, {"spec": spec})


def pause_user(world: World) -> None:
    annotate_user(world, "paused", "true")


def take_secret_away(world: World) -> None:
    """Make the Secret somebody else's, so that the User can't be applied."""
    world.merge(SECRET_KEY, {"metadata": {"annotations": None}})


def make_standby(world: World) -> None:
    standby = {"id": "a1", "state": "Following", "primaryKafkaId": "primary", "timeline": 1}
    restore = {"phase": "Running", "kafkaId": "cluster", "startTime": "2026-03-02T12:00:00Z", "standby": standby}
    world.merge(CLUSTER, {"status": {"restore": restore}})


def let_sluice_log_in(world: World, secret: dict[str, str], **spec) -> None:
    """Have Sluice use the credentials of a Secret for an external cluster."""
    world.put_secret("kafka", "own", {name: secret[name] for name in ("username", "password")})
    world.kafka.super_users.add(f"User:{secret['username']}")
    put_external_cluster(world, {"authentication": {"type": SCRAM, "secretName": "own"}}, **spec)


def read_access(world: World) -> tuple:
    """A copy of all ACLs, passwords and quotas in Kafka."""
    return world.acls, deepcopy(world.kafka.credentials), deepcopy(world.kafka.quotas)


def note_reads(world: World) -> list[str]:
    """A list that gets the kind of each object that is read from the API server."""
    kinds = []
    world.kubernetes.before_read = lambda request: kinds.append(request.key.kind)
    return kinds


def answer_from_the_past(world: World, about: str, **state) -> None:
    """Have broker 2 use an old ``state`` for the requests whose principal or API begins with ``about``."""
    answer = world.kafka.answer

    def answer_late(request, version, principal, node):
        if node != 2 or not (getattr(request, "principal_filter", None) or request.name).startswith(about):
            return answer(request, version, principal, node)
        with patch.multiple(world.kafka, **state):
            return answer(request, version, principal, node)

    world.kafka.answer = answer_late
