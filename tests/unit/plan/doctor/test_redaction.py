"""No secret passes: neither where it should be, nor where it has strayed to."""

import base64
import json
from typing import Any

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.doctor.redaction import Redactor, is_secret
from sluice.plan.records.record_redaction import REDACTED
from sluice.plan.replay.position.offset_metadata import invalid_sample
from sluice.worker.selection.schema_validation import _explain_invalid

PASSWORD = "hunter2-Swordfish"
LINES = "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49\nsecondLineOfTheKey+/1234567890=="
KEY = f"-----BEGIN PRIVATE KEY-----\n{LINES}\n-----END PRIVATE KEY-----\n"


def secret(**data: str) -> dict[str, Any]:
    encoded = {key.replace("__", "."): base64.b64encode(value.encode()).decode() for key, value in data.items()}
    return {"kind": "Secret", "metadata": {"name": "s", "namespace": "n"}, "data": encoded}


class TestByPlace:
    """Nothing is known of any Secret's values."""

    redactor = Redactor()

    def test_of_a_secret_there_are_its_name_and_its_keys(self) -> None:
        body = secret(password=PASSWORD) | {"stringData": {"more": PASSWORD}, "type": "Opaque"}
        body["metadata"] |= {"annotations": {"sluice.dev/scram-applied": "digest"}, "managedFields": [{}]}
        cleaned = self.redactor.body(body)
        assert cleaned["data"] == {"more": REDACTED, "password": REDACTED}
        assert cleaned["metadata"]["annotations"] == {"sluice.dev/scram-applied": REDACTED}
        assert "managedFields" not in cleaned["metadata"]
        assert "stringData" not in cleaned
        assert cleaned["type"] == "Opaque"

    def test_environments_keep_names_and_what_sluice_itself_puts_there(self) -> None:
        env = [{"name": "DB", "value": PASSWORD}, {"name": "SLUICE_LEASE", "value": "sluice-operator"}]
        env.append({"name": "FROM", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}})  # type: ignore[dict-item]
        cleaned = self.redactor.body({"kind": "Pod", "metadata": {}, "spec": {"containers": [{"env": env}]}})
        assert cleaned["spec"]["containers"][0]["env"] == [{"name": "DB", "value": REDACTED}, *env[1:]]

    def test_annotations_of_others_and_what_was_applied_last_keep_their_names_only(self) -> None:
        notes = {
            "kubectl.kubernetes.io/last-applied-configuration": json.dumps({"data": {"x": PASSWORD}}),
            "example.com/note": PASSWORD,
            "sluice.dev/paused": "true",
            "deployment.kubernetes.io/revision": "3",
        }
        cleaned = self.redactor.body({"kind": "Deployment", "metadata": {"annotations": notes}})
        assert list(cleaned["metadata"]["annotations"].values()) == [REDACTED, REDACTED, "true", "3"]

    @pytest.mark.parametrize(
        "text",
        [
            f"ssl.keystore.password={PASSWORD}",
            f"sasl.jaas.config = org.ScramLoginModule required username=u password='{PASSWORD}';",
            f'{{"user": "u", "dbPassword": "{PASSWORD}"}}',
            f'"{{\\"apiKey\\": \\"{PASSWORD}\\"}}"',
            f"token: {PASSWORD}",
            f"password=with, and; {PASSWORD}",
            f"Authorization: Bearer {PASSWORD}",
            f"https://user:{PASSWORD}@registry.example/x",
            f"CLIENT_SECRET={PASSWORD}",
            f"-----BEGIN EC PRIVATE KEY-----\n{PASSWORD}",
            f"secretName=x, password={PASSWORD}",
            f'token.path=/a password="{PASSWORD}"',
            f"GET /?tokenType=x&password={PASSWORD}",
            f'{{"sasl.password": "{PASSWORD}',
            f'password="{PASSWORD}\npassword="{PASSWORD}"',
            f"password='{PASSWORD}",
            f"password='it\\'s {PASSWORD}'",
            f"password: 'it''s {PASSWORD}'",
            f'{{"a": "{{\\"token\\": \\"it\\\\\\"s {PASSWORD}\\"}}"}}',
            f"password: |\n  {PASSWORD}",
            f"password=\\\n{PASSWORD}",
            f"config['password'] = {PASSWORD}",
            f"account.key={PASSWORD}",
            f"AccountName=a;AccountKey={PASSWORD};EndpointSuffix=core",
            f"connection.string={PASSWORD}",
            f"SharedAccessKeyName=root;SharedAccessKey={PASSWORD}",
            f"storage access key: {PASSWORD}",
            f'"auths": {{"registry": {{"auth": "{PASSWORD}"}}}}',
            f"basic.auth.user.info=u:{PASSWORD}",
            f"https://a.blob/x?sv=1&sig={PASSWORD}",
            f"signature={PASSWORD}",
            f"secret_id={PASSWORD}",
        ],
    )
    def test_settings_that_are_called_like_a_secret_lose_their_value(self, text: str) -> None:
        assert PASSWORD not in self.redactor.text(f"before\n{text}\nafter")
        assert "before" in self.redactor.text(f"before\n{text}\nafter")
        body = {"kind": "ConfigMap", "metadata": {}, "data": {"server.properties": text}}
        assert PASSWORD not in yaml.safe_dump(self.redactor.body(body), width=10_000)

    def test_fields_that_are_called_like_a_secret_lose_their_value(self) -> None:
        spec = {"config": {"ssl.key.password": PASSWORD}, "secretName": "tls", "password": {"name": "s", "key": "k"}}
        cleaned = self.redactor.body({"kind": "MessagingCluster", "metadata": {}, "spec": spec})
        assert cleaned["spec"] == {**spec, "config": {"ssl.key.password": REDACTED}}

    @pytest.mark.parametrize(
        "name", ["secretName", "imagePullSecrets.name", "caSecretRef", "credentialsSeconds", "token_id"]
    )
    def test_what_is_about_a_secret_stays(self, name: str) -> None:
        assert not is_secret(name)
        assert self.redactor.text(f"{name}=demo") == f"{name}=demo"

    def test_what_helps_stays(self) -> None:
        log = "2026-11-25 ERROR [Broker 1] partition orders-0: offset 12 of leader 2 (kafka.server.ReplicaFetcher)"
        assert self.redactor.text(log) == log
        cause = "Caused by: javax.security.auth.login.LoginException: no entry; ssl.client.auth=required, author=me"
        assert self.redactor.text(cause) == cause

    def test_annotations_are_gone_through_wherever_they_are(self) -> None:
        notes = {"example.com/note": PASSWORD, "prometheus.io/scrape": PASSWORD, "sluice.dev/revision": "a1"}
        kept = {**dict.fromkeys(notes, REDACTED), "sluice.dev/revision": "a1"}
        spec = {"template": {"metadata": {"annotations": notes}}}
        assert self.redactor.body({"kind": "StatefulSet", "spec": spec})["spec"] == {
            "template": {"metadata": {"annotations": kept}}
        }
        spec = {"template": {"annotations": notes}, "listeners": [{"annotations": notes}]}  # type: ignore[dict-item]
        assert self.redactor.body({"kind": "MessagingCluster", "spec": spec})["spec"] == {
            "template": {"annotations": kept},
            "listeners": [{"annotations": kept}],
        }

    def test_of_an_invalid_record_the_place_stays_and_nothing_that_was_in_it(self) -> None:
        shown = {"partition": 1, "offset": 7, "reason": f"{PASSWORD} is no number", "key": "k", "value": PASSWORD}
        redacted = {"partition": 1, "offset": 8, "reason": "/properties/id/type"}
        body = {"kind": "ReplayJob", "status": {"progress": {"invalidRecords": [shown, redacted]}}}
        assert self.redactor.body(body)["status"]["progress"]["invalidRecords"] == [
            {"partition": 1, "offset": 7} | dict.fromkeys(("reason", "key", "value"), REDACTED),
            redacted,
        ]

    def test_nor_is_it_in_the_message_of_a_replay_that_an_invalid_record_ended(self) -> None:
        told = _explain_invalid("orders-1", invalid_sample(7, "/properties/id/type", b"k", PASSWORD.encode()))
        assert self.redactor.text(told).startswith(
            f"orders-1, offset 7: the value is invalid: /properties/id/type; key {REDACTED}, value {REDACTED}. It isn't"
        )
        told = _explain_invalid("orders-1", invalid_sample(7, "/properties/id/type"))
        assert self.redactor.text(told) == told

    def test_of_a_sample_of_a_dry_run_the_place_stays(self) -> None:
        shown = {"topic": "orders", "partition": 1, "offset": 7, "headers": ["alice"], "key": "alice", "value": "DE89"}
        body = {"kind": "ReplayJob", "status": {"estimate": {"records": 1, "samples": [shown]}}}
        (left,) = self.redactor.body(body)["status"]["estimate"]["samples"]
        assert left == shown | {"headers": [REDACTED], "key": REDACTED, "value": REDACTED}

    @pytest.mark.parametrize("part", ["tokenName=", "token_", "a", 'password=\\"a', "password='", "password: |\n\n"])
    def test_a_line_may_be_long(self, part: str) -> None:
        """With quadratic time it would take hours."""
        assert self.redactor.text(part * (300_000 // len(part)))


class TestByValue:
    def test_a_value_is_found_where_nobody_would_look_for_it(self) -> None:
        redactor = Redactor([secret(password=PASSWORD)])
        encoded = base64.b64encode(PASSWORD.encode()).decode()
        assert redactor.text(f"can't log in with {PASSWORD}, nor with {encoded}") == (
            f"can't log in with {REDACTED}, nor with {REDACTED}"
        )
        body = {"kind": "Topic", "metadata": {"labels": {PASSWORD: "x"}}, "status": {"a": [{"b": f"x{PASSWORD}y"}]}}
        assert PASSWORD not in yaml.safe_dump(redactor.body(body))

    def test_parts_of_a_file_are_values_too(self) -> None:
        file = json.dumps({"bootstrap": "kafka:9093", "sasl.password": PASSWORD})
        redactor = Redactor([secret(config=file, user__key=KEY, props="a=b\nssl.key.password=another-Secret\n")])
        text = redactor.text(f"{PASSWORD} secondLineOfTheKey+/1234567890== another-Secret kafka:9093")
        assert text == f"{REDACTED} {REDACTED} {REDACTED} kafka:9093"

    def test_what_everybody_may_know_stays(self) -> None:
        redactor = Redactor([secret(ca__crt="CERTIFICATE", username="somebody", bootstrapped="true")])
        assert redactor.text("somebody CERTIFICATE true") == "somebody CERTIFICATE true"

    def test_of_values_that_begin_alike_the_longest_is_taken_out_and_of_those_that_overlap_the_whole(self) -> None:
        redactor = Redactor([secret(a="abcdef", b="abcdefghi", c="abcdefgz", d="ghijklmn")])
        assert redactor.text("abcdefghi abcdefgh abcdefgz") == f"{REDACTED} {REDACTED}gh {REDACTED}"
        assert redactor.text("xabcdefghijklmnx") == f"x{REDACTED}x"

    def test_what_a_login_in_a_file_holds_is_a_value_too(self) -> None:
        redactor = Redactor([secret(props=f'sasl.jaas.config=Module required username="u" password="{PASSWORD}";')])
        assert redactor.text(f"can't log in with {PASSWORD}") == f"can't log in with {REDACTED}"

    def test_releases_of_helm_are_not_looked_for(self) -> None:
        release = secret(release="H4sIAAAAAAAA") | {"type": "helm.sh/release.v1"}
        assert Redactor([release]).text("H4sIAAAAAAAA") == "H4sIAAAAAAAA"

    def test_thousands_of_values_that_begin_alike_are_found_in_a_long_text(self) -> None:
        """It takes a moment; value by value it would take minutes."""
        values = [f"eyJhbGciOi{index:06}" for index in range(5_000)]
        redactor = Redactor([secret(**{f"k{index}": value for index, value in enumerate(values)})])
        text = "\n".join(f"{value}? not eyJhbGciOi: {'-' * 60}" for value in values)
        assert redactor.text(text) == "\n".join([f"{REDACTED}? not eyJhbGciOi: {'-' * 60}"] * len(values))

    @given(st.lists(st.text("ab", min_size=6, max_size=9), max_size=6), st.text("abc", max_size=60))
    def test_whichever_values_there_are_none_passes(self, values: list[str], text: str) -> None:
        redactor = Redactor([secret(**{f"k{index}": value for index, value in enumerate(values)})])
        assert not any(value in part for value in values for part in redactor.text(text).split(REDACTED))

    @given(
        st.text(st.characters(codec="utf-8", exclude_categories=["Cs", "Cc"]), min_size=6, max_size=40).filter(
            lambda value: value.strip() == value and value not in REDACTED
        ),
        st.text(max_size=20),
    )
    def test_whatever_it_is_it_does_not_pass(self, value: str, around: str) -> None:
        redactor = Redactor([secret(password=value)])
        assert value not in redactor.text(f"{around}{value}{around}").replace(REDACTED, "\0")
        body = {"kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"k": f"{around}{value}", value: ""}}
        cleaned = redactor.body(body)
        assert value not in "\0".join([*cleaned["data"], *cleaned["data"].values()]).replace(REDACTED, "\0")
