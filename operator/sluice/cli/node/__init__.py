"""The ``kubectl sluice node`` commands, which restart, drain or remove one Kafka node, or delete its stray folders."""
