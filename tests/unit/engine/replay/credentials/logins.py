"""An external cluster at which Sluice has to log in."""

from harness.simulated_engine.world import CLUSTER, World
from harness.tls.certificates import CertificateAuthority
from tests.unit.engine.replay.replays import put_cluster, put_login


def login(world: World, mechanism: str, namespace: str = CLUSTER.namespace) -> None:
    """Sluice itself logs in as ``boss``, at a cluster in ``namespace``."""
    put_cluster(world, {"tls": {}, "authentication": {"type": mechanism, "secretName": "login"}}, namespace)
    keys = CertificateAuthority("ca").issue("boss") if mechanism == "TLS" else None
    put_login(world, namespace, **({"tls.crt": keys.cert_pem, "tls.key": keys.key_pem} if keys else {}))
