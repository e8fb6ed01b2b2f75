"""Kafka's refusals, by the names that its protocol gives them."""

from kafka.errors import kafka_errors

CODES = {error.message: code for code, error in kafka_errors.items()} | {
    "UNKNOWN_SERVER_ERROR": -1,
    "NOT_LEADER_OR_FOLLOWER": 6,
    "MESSAGE_TOO_LARGE": 10,
    "CONTROLLER_ID_NOT_REGISTERED": 136,
}


class RefusalError(Exception):
    """Kafka says no. ``name`` is the error's, such as ``INVALID_CONFIG``."""

    def __init__(self, name, message=None):
        super().__init__(f"{name}: {message}" if message else name)
        self.name = name
        self.code = CODES[name]
        self.message = message
