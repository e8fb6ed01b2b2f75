"""The double of Kafka and a real broker give the same answers to the same drawn requests."""

import itertools
import time
import uuid

import pytest

from harness.servers.kafka import start_cluster
from harness.simulation.kafka import NO_TIMESTAMP, Record, settings
from sluice.kafka.records.leader_epochs import EpochEnd
from sluice.kafka.time_lookup import NEWEST
from sluice.plan.kafka_types import AclBinding, TopicPartition
from tests.integration.doubles import kafka_requests as requests
from tests.integration.doubles.kafka_pair import pair_with

HOUR = 3_600_000
OPERATIONS = "All", "Read", "Read", "Write", "Create", "Delete", "Alter", "Describe", "DescribeConfigs", "AlterConfigs"
VALUES = ("-3", "-2", "-1", "0", "1", " 7 ", "+12", "0.5", "1e3", "20000", "50000", "1048576", "2147483648", "", "soon")
WORDS = (
    "TRUE",
    "false",
    "compact",
    "compact, delete",
    "delete,delete",
    "zstd",
    "LogAppendTime",
    "0:1",
    "*",
    "earliest",
)


@pytest.fixture
def own():
    """The beginning of this test's names."""
    return f"d{uuid.uuid4().hex[:8]}"


def draw_changes(draw, known):
    keys = draw.sample([*known, "no.such.key"], draw.choice((1, 1, 2)))
    return {key: draw.choice((*VALUES, *WORDS)) for key in keys}


def draw_records(draw, now, *, keyless=0.1):
    ages = [draw.choice((-2, 0, 1, 2, 3, 5, 8)) * HOUR + HOUR // 2 for _ in range(draw.randint(1, 3))]
    return [
        Record(
            offset,
            None if draw.random() < keyless else draw.choice((b"a", b"b", b"c")),
            draw.choice((None, b"v", b"w" * 200)),
            (),
            NO_TIMESTAMP if draw.random() < 0.1 else now - age,
            0.0,
        )
        for offset, age in enumerate(ages)
    ]


async def test_settings_have_the_same_defaults_and_are_validated_alike(kafka, own, draw):
    async with pair_with(kafka, own, draw) as pair:
        await pair.write("create", lambda c: requests.create_topic(c.admin, own))

        async def try_each(clients, key):
            alter = clients.admin.alter_topic_configs
            return {v: await alter({own: {key: v}}, validate_only=True) for v in draw_values}

        for key in settings.TOPIC_SETTINGS:
            draw_values = draw.sample(VALUES, 6) + draw.sample(WORDS, 3)
            await pair.write(f"try {key}", lambda c, key=key: try_each(c, key), metadata=False)
        for _ in range(20):
            await pair.read("describe", lambda c: c.admin.each_topic_config({own: None, f"{own}-none": None}))
            changes = draw_changes(draw, settings.TOPIC_SETTINGS) | {draw.choice(list(settings.TOPIC_SETTINGS)): None}
            await pair.write(f"alter {changes}", lambda c, x=changes: c.admin.alter_topic_configs({own: x}))
        for _ in range(20):
            await pair.read("describe group", lambda c: c.admin.each_group_config({own: list(settings.GROUP_SETTINGS)}))
            changes = draw_changes(draw, settings.GROUP_SETTINGS)
            await pair.write(f"alter group {changes}", lambda c, x=changes: c.admin.alter_group_config(own, x))


def draw_operation(draw, own):
    """The title and the function of something that an admin client does with a topic or a group."""
    topic = own + draw.choice((".a", ".a", ".b", "_a", "-c"))
    group, place, number = (
        f"{own}.{draw.choice('ab')}",
        TopicPartition(topic, draw.choice((0, 0, 1))),
        draw.randint(0, 3),
    )
    record = Record(0, b"k", b"v", (), int(time.time() * 1000), 0.0)

    async def list_own(listing):
        return sorted(name for name in await listing if name.startswith(own))

    async def count_partitions(admin):
        answers = await admin.each_topic([topic, f"{own} !"])
        return {name: len(one.partitions) for name, one in answers.found.items()} | answers.errors

    async def delete_by_id(admin):
        return await admin.delete_topics({name: one.id for name, one in (await admin.describe_topics([topic])).items()})

    async def trim(admin):
        return await admin.trim({place: number}, await admin.describe_topics([topic]))

    operations = {
        "create": lambda a: requests.create_topic(a, topic, 1),
        "create oddly": lambda a: requests.create_topic(a, topic, number, replicas=1 + number % 2),
        "grow": lambda a: a.create_partitions({topic: number}),
        "delete": lambda a: a.delete_topics([topic]),
        "delete by id": delete_by_id,
        "describe": count_partitions,
        "list": lambda a: list_own(a.describe_topics()),
        "describe settings": lambda a: a.each_topic_config({topic: ["retention.ms"]}),
        "alter settings": lambda a: a.alter_topic_configs({topic: {"retention.ms": str(HOUR + number)}}),
        "produce": lambda a: requests.produce(a, topic, [record]),
        "end": lambda a: a.each_latest_offset([place]),
        "trim": trim,
        "commit": lambda a: a.alter_group_offsets(
            group, {place: number}, {place: ("", "é", "done: 9", "x" * 4096)[number]}
        ),
        "all offsets": lambda a: a.each_group_position({group: None}),
        "one offset": lambda a: a.each_group_offsets({group: [place]}),
        "delete offset": lambda a: requests.delete_offset(a, group, topic),
        "describe group": lambda a: a.each_group([group]),
        "list groups": lambda a: list_own(a.list_groups()),
        "delete group": lambda a: a.delete_group(group),
        "ACLs": lambda a: a.describe_acls(f"User:{own}"),
        "set quota": lambda a: a.alter_user_quotas(f"{own}-other", {"producer_byte_rate": (None, 0, 1.5, 9)[number]}),
        "quotas": lambda a: a.describe_user_quotas([f"{own}-other"]),
        "set password": lambda a: a.upsert_scram(own, "secret"),
        "delete password": lambda a: a.delete_scram(own, ["SCRAM-SHA-512"]),
        "passwords": lambda a: a.describe_passwords([own]),
    }
    name = draw.choice([*operations, "create", "create", "commit", "commit", "all offsets"])
    return name, f"{name} {place} {group} {number}", operations[name]


def draw_acl(draw, own):
    resource = draw.choice(("Topic", "Topic", "Topic", "Group", "Group", "Cluster"))
    name, pattern = draw.choice(((f"{own}.a", "Literal"), (f"{own}.", "Prefixed"), (own, "Prefixed"), ("*", "Literal")))
    if resource == "Cluster":
        name, pattern = "kafka-cluster", "Literal"
    operation = draw.choice(OPERATIONS)
    return AclBinding(resource, name, pattern, f"User:{own}", "*", operation, draw.choice(("Allow",) * 4 + ("Deny",)))


async def test_topics_groups_and_users_are_changed_and_shown_as_permissions_allow(guarded, own, draw):
    changing = ("create", "grow", "delete", "alter", "set")
    async with pair_with(guarded, own, draw) as pair:
        await pair.read("coordinator", lambda c: c.admin.each_group([own]))
        for _ in range(250):
            if draw.random() < 0.08:
                acl = draw_acl(draw, own)
                await pair.write(f"create {acl}", lambda c, acl=acl: c.admin.create_acls([acl]))
            elif draw.random() < 0.03 and pair.double.acls:
                acl = AclBinding(*draw.choice(pair.double.acls))
                await pair.write(f"delete {acl}", lambda c, acl=acl: c.admin.delete_acls([acl]))
            else:
                who, (name, title, operation) = draw.choice(("admin", "user", "user")), draw_operation(draw, own)
                await pair.write(
                    f"{who}: {title}",
                    lambda c, who=who, operation=operation: operation(getattr(c, who)),
                    metadata=name.startswith(changing),
                )
                if name.startswith("delete"):  # the coordinator forgets a deleted topic's offsets a moment later
                    await pair.read(
                        "offsets", lambda c: c.admin.each_group_offsets({f"{own}.a": None, f"{own}.b": None})
                    )


@pytest.mark.parametrize(
    "config",
    [
        {"segment.ms": str(2 * HOUR)},
        {"cleanup.policy": "compact", "min.compaction.lag.ms": str(99 * HOUR), "max.message.bytes": "400"},
        {"message.timestamp.before.max.ms": str(4 * HOUR)},
        {"message.timestamp.type": "LogAppendTime"},
    ],
    ids=lambda config: next(iter(config)),
)
async def test_records_and_transactions_get_the_same_offsets_and_errors(kafka, own, draw, config):
    place, now = TopicPartition(own, 0), int(time.time() * 1000)

    async def trim(clients, offset):
        return await clients.admin.trim({place: offset}, await clients.admin.describe_topics([own]))

    async def find_offsets(clients):
        times = [now - hours * HOUR for hours in (9, 4, 2, 1, -3)]
        if "message.timestamp.type" not in config:
            times.append(NEWEST)
        return [
            (await clients.admin.each_offset({place: when}, isolation)).all()[place].offset
            for when in times
            for isolation in (0, 1)
        ]

    async with pair_with(kafka, own, draw) as pair:
        await pair.write("create", lambda c: requests.create_topic(c.admin, own, 1, config | {"retention.ms": "-1"}))
        for _ in range(20):
            records, name, committed = draw_records(draw, now), f"{own}-{draw.choice('ab')}", draw.random() < 0.5
            offset = draw.randint(0, pair.double.topics[own].partitions[0].end + 1)
            steps = {
                "produce": lambda c, x=records: requests.produce(c.admin, own, x),
                "in transaction": lambda c, x=records, n=name: requests.produce_in_transaction(c, n, own, x),
                "end": lambda c, n=name, x=committed: requests.end_transaction(c, n, x),
                "init": lambda c, n=name: requests.init_producer(c, n),
                "trim": lambda c, x=offset: trim(c, x),
            }
            (step,) = draw.choices(list(steps), (4, 4, 3, 1, 1))
            shown = [(one.key, (now - one.timestamp) / HOUR) for one in records]
            await pair.write(f"{step} {name} {committed} {offset} {shown}", steps[step], metadata=False)
            await pair.read("log", lambda c: requests.read_log(c.admin, own))
            await pair.read("offsets", find_offsets)
            for after in itertools.product((offset, offset + 99), (0, 1)):
                await pair.read(f"fetch {after}", lambda c, x=after: requests.fetch_after_epoch(c.admin, own, *x))
                ends = {place: EpochEnd(after[1], after[0])}
                await pair.read(f"diverging {after}", lambda c, x=ends: c.admin.find_diverging(x))


async def test_retention_and_compaction_leave_the_same_records(tmp_path, own, draw):
    eager = ("log.retention.check.interval.ms", "log.cleaner.backoff.ms", "log.initial.task.delay.ms")
    keeping = {"cleanup.policy": "", "segment.ms": str(HOUR), "min.cleanable.dirty.ratio": "0"}
    policies = [
        {"cleanup.policy": "delete", "retention.ms": str(6 * HOUR)},
        {"cleanup.policy": "delete", "retention.ms": "1"},
        {"cleanup.policy": "delete", "retention.bytes": "1500"},
        {"cleanup.policy": "compact"},
        {"cleanup.policy": "compact", "min.compaction.lag.ms": str(6 * HOUR)},
        {"retention.ms": "1"},
        {"cleanup.policy": "delete", "retention.ms": str(9 * HOUR)},
    ]
    names, now = [f"{own}-{number}" for number in range(len(policies))], int(time.time() * 1000)
    with start_cluster(tmp_path / "cluster", config=dict.fromkeys(eager, "100")) as cluster:
        async with pair_with(cluster, own, draw) as pair:
            for name in names:
                await pair.write("create", lambda c, name=name: requests.create_topic(c.admin, name, 1, keeping))
                for age in range(12, 0, -1):
                    at = now - (age + draw.choice((0, 0, 3))) * HOUR - HOUR // 2
                    records = [one._replace(timestamp=at) for one in draw_records(draw, now)]
                    await pair.write(
                        f"produce {name}", lambda c, n=name, x=records: requests.produce(c.admin, n, x), metadata=False
                    )
            await pair.write("alter", lambda c: c.admin.alter_topic_configs(dict(zip(names, policies, strict=True))))
            pair.double.clean()
            assert {change.cause for change in pair.double.journal} >= {"retention", "compaction"}
            for name, policy in zip(names, policies, strict=True):
                await pair.read(f"log with {policy}", lambda c, name=name: requests.read_log(c.admin, name))
            # Given both at once, a broker's two threads race, and the log's start depends on which is first.
            both = {names[-1]: {"cleanup.policy": "compact,delete"}}
            await pair.write("alter", lambda c: c.admin.alter_topic_configs(both))
            pair.double.clean()
            await pair.read("log with both", lambda c: requests.read_log(c.admin, names[-1]))


async def test_compaction_spares_the_active_segment_even_if_each_batch_is_a_segment(tmp_path, own, draw):
    config = {"cleanup.policy": "compact", "segment.ms": str(HOUR), "min.cleanable.dirty.ratio": "0"}
    now = int(time.time() * 1000)
    with start_cluster(tmp_path / "cluster", config={"log.cleaner.backoff.ms": "100"}) as cluster:
        async with pair_with(cluster, own, draw) as pair:
            pair.double.rolls_every_batch = True
            await pair.write("create", lambda c: requests.create_topic(c.admin, own, 1, config))
            # The real broker starts a segment for each batch, because their timestamps are two hours apart.
            for age, offsets in ((6, [0, 1]), (4, [1, 2, 3]), (2, [3, 4, 5])):
                records = [Record(offset, b"key", b"value", (), now - age * HOUR, 0.0) for offset in range(2)]
                await pair.write("produce", lambda c, x=records: requests.produce(c.admin, own, x), metadata=False)
                pair.double.clean()
                await pair.read("log", lambda c: requests.read_log(c.admin, own))
                assert [offset for offset, *_ in pair.last_answer[-1]] == offsets
