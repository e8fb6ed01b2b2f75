"""A user who writes the smallest manifests of Copies, sets no safety option, and ignores every warning.

A replay that completes without ``accept`` must have lost, repeated, misplaced and altered nothing, also after Kafka's
next retention check. Only these effects, which somebody has requested or configured, aren't harms:

- A record is outside of the range, doesn't match the filter, or belongs to an aborted transaction.
- Compaction has removed a record from the source, or a copy from the target.
- The user has chosen no start, and a record was deleted before the request or is past the source's own retention.
- A client has deleted the first records of a range by time, in a source whose retention would explain a deleted
  beginning without reaching the range. These replays are counted.
- A migration drops a field that the target's schema has removed without adding another.
- A new ``runId`` repeats the records that the replay of the same name has copied, or follows them with older ones.
- Two different filters both select a record, and only its content shows that. These replays are counted.
- A key is in two partitions of a source that grew, and a target with the same layout mirrors that.
- The target has ``LogAppendTime``, and replaces the timestamps.

``situations.py`` draws a situation, ``topics.py`` and ``values.py`` create it, and ``requests.py`` has what the user
asks for. ``harms.py`` judges the result, ``refusals.py`` reads and counts refusals, and ``user.py`` has the
subject. In ``groups``, the same user redrives, dismisses and rewinds.
"""

from harness.simulation.subjects.careless.user import CarelessUser
from harness.simulation.subjects.formats.migrations import SteadyRegistries

CARELESS = (SteadyRegistries, CarelessUser)
