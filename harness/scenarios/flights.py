"""The incident for the terminal and browser scenarios: four hours of one airline's flights are mishandled."""

import json
from datetime import UTC, datetime
from typing import Final

from harness.scenarios import kafka

MIDNIGHT: Final = round(datetime(2013, 3, 2, tzinfo=UTC).timestamp() * 1000)
HOUR: Final = 3_600_000
_CARRIERS: Final = ("UA", "B6", "DL", "AA", "EV")
_EACH_HOUR: Final = 180


def _make_flight(number: int) -> kafka.Write:
    carrier = _CARRIERS[number % len(_CARRIERS)]
    value = json.dumps({"carrier": carrier, "flight": number}).encode()
    time = MIDNIGHT + number * HOUR // _EACH_HOUR
    return kafka.Write(f"N{number % 97}".encode(), value, time, (("carrier", carrier.encode()),))


FLIGHTS: Final = [_make_flight(number) for number in range(24 * _EACH_HOUR)]
"""The 4,320 flights of a day."""
MISHANDLED: Final = [one for one in FLIGHTS[2 * _EACH_HOUR : 6 * _EACH_HOUR] if ("carrier", b"UA") in one.headers]
"""UA's 144 flights from 02:00 to 06:00."""
