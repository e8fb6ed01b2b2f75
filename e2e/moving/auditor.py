"""The client that writes the applications' input and counts their output: librdkafka, outside Kubernetes."""

from collections import Counter
from typing import Final

from e2e.moving.applications import ROUTES, TeamApplications
from harness.scenarios import kafka
from harness.scenarios.kubectl import Kubectl
from harness.strimzi.strimzi_stand_in import CLUSTER
from harness.waiting import wait_until

_USERS: Final = 20
_TEAMS: Final = 7
_VISITS_AT_A_TIME: Final = 300


class MoveAuditor:
    """The KafkaUser ``auditor``, with Strimzi's certificate and CA in both clusters.

    Attributes:
        config: its configuration. Set ``bootstrap.servers`` to move it.
    """

    def __init__(self, space: Kubectl, address: str) -> None:
        self.config = build_client_config(space, "auditor", address)
        self._visits = 0

    def write_teams(self) -> None:
        """Fill the table in which the Streams application looks up each user's team."""
        members = [kafka.Write(b"%d" % user, _find_team(user)) for user in range(_USERS)]
        kafka.produce(self.config, "team-members", members)

    def write_visits(self) -> None:
        """Write more input. A visit's key is a user, and its value is its own number."""
        numbers = range(self._visits, self._visits + _VISITS_AT_A_TIME)
        kafka.produce(self.config, "visits", [kafka.Write(b"%d" % (n % _USERS), b"%d" % n) for n in numbers])
        self._visits = numbers.stop

    def wait_for_exact_results(self, applications: TeamApplications) -> None:
        """Wait until each topic contains each visit once, and the totals are right. Fails at the first excess."""
        visits = Counter(b"%d" % number for number in range(self._visits))
        totals = Counter(_find_team(number % _USERS) for number in range(self._visits))
        missing: dict[str, int] = {}

        def compare(topic: str, found: Counter[bytes | None], expected: Counter[bytes]) -> None:
            excess = found - expected
            assert not excess, f"{topic} has {excess.total()} too many, such as {excess.most_common(3)}"
            missing[topic] = (expected - found).total()

        def is_complete() -> bool:
            applications.check_running()
            for topic in ("visits", *(target for _, target in ROUTES.values())):
                compare(topic, Counter(record.value for record in kafka.read_topic(self.config, topic)), visits)
            compare("team-totals", self._read_totals(), totals)
            return not any(missing.values())

        wait_until(is_complete, lambda: f"the results of {self._visits} visits. Missing are {missing}", every=3)

    def _read_totals(self) -> Counter[bytes | None]:
        records = kafka.read_topic(self.config, "team-totals")
        return Counter({record.key: int(record.value or 0) for record in records})


def build_client_config(space: Kubectl, user: str, address: str) -> kafka.Config:
    """The configuration of a client outside Kubernetes that has the certificate of a KafkaUser."""
    return {
        "bootstrap.servers": address,
        "security.protocol": "SSL",
        "ssl.ca.pem": _read_key(space, f"{CLUSTER}-cluster-ca-cert", "ca.crt"),
        "ssl.certificate.pem": _read_key(space, user, "user.crt"),
        "ssl.key.pem": _read_key(space, user, "user.key"),
        "log_level": 3,
    }


def _find_team(user: int) -> bytes:
    return b"team-%d" % (user % _TEAMS)


def _read_key(space: Kubectl, secret: str, key: str) -> str:
    return space.run("get", "secret", secret, f'--output=go-template={{{{index .data "{key}" | base64decode}}}}')
