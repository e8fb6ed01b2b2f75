"""How often Secrets are read for thousands of Users."""

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.user.secret import cache_cluster_secrets, trusted_ca


async def test_the_secret_that_all_users_of_a_cluster_need_is_read_once_for_them_and_anew_the_next_time() -> None:
    world, read = World.empty(), []
    world.kubernetes.before_read = read.append
    world.put_secret("kafka", "demo-ca-cert", {"ca.crt": "trusted"})
    for expected in (1, 2):
        with cache_cluster_secrets():
            assert [await trusted_ca(world.context, CLUSTER) for _ in range(3)] == ["trusted"] * 3  # type: ignore[arg-type]
        assert len(read) == expected
