"""A person in the cluster's own namespace, where another tool manages the Kafka users and there is no User."""

import base64
from unittest.mock import patch

from harness.simulation.processes import CURRENT
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.looking.person import MEANWHILE
from harness.simulation.subjects.looking.records import RANGES, SELECTIONS
from harness.simulation.subjects.topics import NAMES

_READER = "reader"
_PASSWORD = "a reader's password"
_JAAS = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{_READER}" password="{_PASSWORD}";'
_SECRETS = {
    "Strimzi": {"password": _PASSWORD, "sasl.jaas.config": _JAAS},
    "by hand": {"username": f"{_READER}\n", "password": f"{_PASSWORD}\n"},
}
"""The keys of a Secret, by who has made it."""


class SecretLogins(Subject):
    name = "secret_logins"

    @action(is_epilogue=True, maker=_SECRETS, name=NAMES, selection=SELECTIONS, within=RANGES, meanwhile=MEANWHILE)
    def look(self, maker, name, selection="", within="", meanwhile=None):
        """Run commands without ``--user``, and then with it. The second ones must keep all of their usual promises."""
        simulation = self.simulation
        self._create_login(maker)
        for words in (("topic", "list"), ("topic", "tail", name), ("topic", "search", name)):
            self._run_without_user(words)
        flags = "--user", _READER, "-n", CLUSTER.namespace
        with patch.multiple(simulation.person, login_flags=flags, principal=f"User:{_READER}"):
            simulation.records.search(name=name, selection=selection, within=within, meanwhile=meanwhile)
            simulation.records.tail(name=name, last=3)
            simulation.records.get(name=name, percent=50)

    def _create_login(self, maker):
        kafka = self.simulation.kafka
        kafka.set_password(_READER, _PASSWORD)
        for operation in ("Read", "DescribeConfigs"):
            kafka.add_acl(f"User:{_READER}", operation, "Topic", "*")
        data = {key: base64.b64encode(value.encode()).decode() for key, value in _SECRETS[maker].items()}
        metadata = {"namespace": CLUSTER.namespace, "name": _READER}
        self.simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": data})

    def _run_without_user(self, words):
        simulation, kafka = self.simulation, self.simulation.kafka
        usual, principals = kafka.before_request, set()

        def watch(call):
            usual(call)
            if CURRENT.get() is None:
                principals.add(call.principal)

        with patch.object(kafka, "before_request", watch):
            result = simulation.command(*words, "-n", CLUSTER.namespace)
        if principals:
            simulation.violate("a command never chooses a Secret by itself", f"{words} as {principals}")
        if simulation.person.is_calm() and "--user SECRET" not in " ".join(result.output.split()):
            simulation.violate("a command without credentials says that --user takes a Secret", result.output)
