"""An external cluster that takes a token, which somebody else keeps in a Secret."""

import base64
import json

from harness.simulation.history import story
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from sluice.api.objects import Key


def _issue_token(simulation, seconds):
    claims = json.dumps({"sub": "sluice", "exp": int(simulation.now) + seconds})
    token = f"e30.{base64.urlsafe_b64encode(claims.encode()).decode()}.c2ln"
    simulation.kafka.tokens[token] = "sluice"
    metadata = {"namespace": CLUSTER.namespace, "name": "token"}
    data = {"token": base64.b64encode(token.encode()).decode()}
    simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": data})
    return token


def test_a_replay_says_that_its_token_has_expired_and_completes_with_the_next_one():
    with story("replays", 2) as simulation:
        first = _issue_token(simulation, 6)
        login = {"type": "OAUTHBEARER", "secretName": "token"}
        simulation.edit(CLUSTER, {"external": {"tls": {}, "authentication": login}})
        key = Key("ReplayJob", CLUSTER.namespace, "copy")
        spec = {"source": {"topic": "events", "range": {}}, "target": {"topic": "events-latest"}}
        spec |= {"clusterRef": CLUSTER_REF, "ordering": "AcceptReordering", "pace": {"recordsPerSecond": 1}}
        simulation.apply(*key, spec)
        simulation.wait(4)
        assert simulation.get_status(key)["phase"] == "Running"
        simulation.wait(65)
        for one in (CLUSTER, key):
            assert "the token in Secret token expired at" in simulation.get_condition(one)["message"]
        second = _issue_token(simulation, 3600)
        simulation.wait(45)
        assert simulation.is_ready(CLUSTER)
        assert simulation.get_status(key)["phase"] == "Completed"
        assert not [token for token in (first, second) if token in str(simulation.notices)]


def test_with_an_opaque_token_the_cluster_asks_for_sluices_name_and_then_refuses_a_user_of_that_name():
    def put_secret(**values):
        data = {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}
        metadata = {"namespace": CLUSTER.namespace, "name": "token"}
        simulation.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": data})

    with story("replays", 2) as simulation:
        simulation.kafka.tokens["opaque"] = "sluice"
        put_secret(token="opaque")
        login = {"type": "OAUTHBEARER", "secretName": "token"}
        simulation.edit(CLUSTER, {"external": {"tls": {}, "authentication": login}})
        simulation.wait(2)
        assert (
            "add the principal's name to Secret token, under the key username"
            in simulation.get_condition(CLUSTER)["message"]
        )
        put_secret(token="opaque", username="User:robot\n")
        simulation.wait(130)
        assert "username" not in simulation.get_condition(CLUSTER)["message"]
        key = Key("User", CLUSTER.namespace, "robot")
        simulation.apply(*key, {"clusterRef": CLUSTER_REF, "authentication": "External", "adoptExisting": True})
        simulation.wait(2)
        assert "robot is the user name with which Sluice itself logs in" in simulation.get_condition(key)["message"]


def test_a_replay_gets_another_token_after_a_new_signing_key_though_the_clusters_connection_still_works():
    with story("tokens", 2006258) as simulation:  # its OAuth server issues tokens for an hour
        simulation.tokens.replace_signing_key()
        simulation.copies.copy_first(target="compacted", span="all", option="skip superseded", then=90)
        (job,) = simulation.kubernetes.peek_all("ReplayJob")
        assert job["status"]["phase"] == "Completed"
