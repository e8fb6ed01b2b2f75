"""Subjects for the ``kubectl sluice`` commands that inspect Kafka, which run while clients and brokers are active."""

from harness.simulation.subjects.looking.colleagues import Colleagues
from harness.simulation.subjects.looking.counts import Counts
from harness.simulation.subjects.looking.person import Person
from harness.simulation.subjects.looking.records import Records
from harness.simulation.subjects.looking.secret_logins import SecretLogins
from harness.simulation.subjects.looking.traffic import Traffic

LOOKING = (Traffic, Person, Records, Counts, Colleagues, SecretLogins)
