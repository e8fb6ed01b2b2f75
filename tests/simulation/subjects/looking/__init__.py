"""A person who looks at Kafka with ``kubectl sluice``, while clients and brokers go on with their work."""

from tests.simulation.subjects.looking.colleagues import Colleagues
from tests.simulation.subjects.looking.counts import Counts
from tests.simulation.subjects.looking.person import Person
from tests.simulation.subjects.looking.records import Records
from tests.simulation.subjects.looking.secret_logins import SecretLogins
from tests.simulation.subjects.looking.traffic import Traffic

LOOKING = (Traffic, Person, Records, Counts, Colleagues, SecretLogins)
