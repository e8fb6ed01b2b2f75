"""Three nodes, of which broker 0 is the only in-sync replica of ``orders``."""

from tests.unit.engine.cluster.running_nodes import make_nodes_world


def make_sick_world(policy="Restart", **spec):
    """Broker 2 is eligible to lead ``orders``. Both followers are in sync in ``other``."""
    world = make_nodes_world(failover={"sickLeader": policy}, **spec)
    config = {"min.insync.replicas": "2"}
    world.kafka.create_topic("orders", config=config, placements=[[0, 1, 2]])
    world.kafka.create_topic("other", config=config, placements=[[1, 2, 0], [2, 0, 1]])
    for follower in (1, 2):
        world.kafka.fall_behind(follower, [("orders", 0)])
    return world


def heal(world):
    for follower in (1, 2):
        world.kafka.catch_up(follower)
