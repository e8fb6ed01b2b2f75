"""Which keys of a Secret are a login."""

import base64

from sluice.kafka.secret_login import with_strimzi_login


def encoded(values: dict[str, str]) -> dict[str, str]:
    return {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}


def test_a_kafka_users_password_comes_with_the_name_in_its_jaas_configuration() -> None:
    jaas = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="shop" password="p";'
    secret = encoded({"password": "p", "sasl.jaas.config": jaas})
    assert with_strimzi_login(secret) == secret | encoded({"username": "shop"})


def test_keys_that_sluice_knows_win() -> None:
    secret = encoded({"tls.crt": "ours", "user.crt": "theirs", "username": "us", "sasl.jaas.config": 'username="them"'})
    assert with_strimzi_login(secret) == secret


def test_a_secret_without_a_login_is_as_it_was() -> None:
    secret = encoded({"ca.crt": "trusted", "sasl.jaas.config": "something else"})
    assert with_strimzi_login(secret) == secret
