"""The operator's settings of a connection, for the independent client of tests and benchmarks."""

from sluice.kafka.settings import CLIENT_ID, ConnectionSettings


def librdkafka_config(settings: ConnectionSettings) -> dict[str, str]:
    """Options of librdkafka's clients; PEM inline, so no file is written."""
    config = {
        "bootstrap.servers": ",".join(settings.bootstrap_servers),
        "client.id": CLIENT_ID,
        "security.protocol": settings.security_protocol,
    }
    optional = {
        "ssl.ca.pem": settings.ca_pem,
        "ssl.certificate.pem": settings.cert_pem,
        "ssl.key.pem": settings.key_pem,
        "sasl.mechanisms": settings.sasl_mechanism,
        "sasl.username": settings.username,
        "sasl.password": settings.password,
    }
    return config | {key: value for key, value in optional.items() if value}
