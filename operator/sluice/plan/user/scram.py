"""SCRAM passwords in Kafka: their mechanism, and the iterations by which Sluice recognizes its own."""

from collections.abc import Mapping
from typing import Final

from sluice.api.choices import AuthenticationType
from sluice.api.objects import Cluster, User
from sluice.api.user import UserSpec
from sluice.plan.user.login_names import login_stem

SCRAM: Final = AuthenticationType.SCRAM_SHA_512.value
PASSWORD_ITERATIONS: Final = 8192
"""SCRAM iterations of passwords that Sluice sets. Kafka reports them, and its own tools default to 4096."""
_LOGIN_ITERATIONS: Final = 8219
"""SCRAM iterations of logins from rotations. Nobody else chooses this number, so it marks them as Sluice's."""
PLACEHOLDER_ITERATIONS: Final = 8221
"""SCRAM iterations of a random password that nobody knows. The login after a revocation has it at first."""


def iterations_for(login: str) -> int:
    """The SCRAM iterations that Sluice uses for this login's password; rotated logins get a number of their own."""
    return PASSWORD_ITERATIONS if login_stem(login) is None else _LOGIN_ITERATIONS


def is_set_by_sluice(login: str, passwords: Mapping[str, int]) -> bool:
    """Whether Sluice set the login's password, judged by its SCRAM iterations (``passwords``, by mechanism)."""
    return passwords.get(SCRAM) == iterations_for(login)


def has_placeholder(passwords: Mapping[str, int]) -> bool:
    """Whether a login has only a revocation's placeholder password. ``passwords``: SCRAM iterations by mechanism."""
    return passwords.get(SCRAM) == PLACEHOLDER_ITERATIONS


def has_own_mark(login: str, passwords: Mapping[str, int]) -> bool:
    """Whether Sluice created the login, judged by the SCRAM iterations of its password or placeholder."""
    return is_set_by_sluice(login, passwords) or has_placeholder(passwords)


def scram_mechanisms(spec: UserSpec) -> frozenset[str]:
    """Mechanisms for which the user should have a password."""
    return frozenset({SCRAM} if spec.authentication is AuthenticationType.SCRAM_SHA_512 else ())


def warn_of_other_listener(user: User, cluster: Cluster) -> str:
    """A warning if the Secret has a SCRAM password for addresses where Sluice uses another mechanism; or empty."""
    login = cluster.spec.external.authentication if cluster.spec.external else None
    if login is None or login.type.value == SCRAM or SCRAM not in scram_mechanisms(user.spec):
        return ""
    return (
        "The Secret contains the broker addresses that Sluice itself uses, and Sluice logs in there with "
        f"{login.type.value}. If their port doesn't also accept {SCRAM}, give your clients the addresses of a port "
        "that does"
    )
