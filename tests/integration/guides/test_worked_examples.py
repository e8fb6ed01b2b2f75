"""The commands of the guides on replay-safe consumers and on incidents, exactly as the pages print them."""

import json
import re
import time
from pathlib import Path

from harness.integration.replay import producer
from harness.integration.waiting import eventually
from harness.manual.docs import blocks
from harness.manual.guides import text_of
from harness.waiting import PATIENCE
from sluice.api.objects import Key
from sluice.journal.audit import AuditLog
from tests.integration.support.billing import BillingProcess, query, running_billing
from tests.integration.support.worked_examples import (
    GROUP,
    NAMESPACE,
    WorkedExample,
    first_paragraph,
    last_line,
    open_worked_example,
    wait_for_status,
)

REPLAY = Key("ReplayJob", NAMESPACE, "inc-4711")
ORDERS, LAMPS = 240, 12


def without_warnings(output: str) -> str:
    """For a plan whose warnings the guide has shown before."""
    return re.sub(r"(?m)(^warning: .*\n)+", "…\n", output)


def finding_about_the_group(output: str) -> str:
    """The doctor also notices that the test's operator has no Deployment, and lists what an external Kafka supports."""
    summary, *findings = output.split("\n\n")
    (finding,) = (text for text in findings if "ConsumerGroup shop/billing: TooManyDeadLetters" in text)
    return f"{summary}\n…\n{finding.strip()}\n…\n"


async def wait_for_records(example: WorkedExample, billing: BillingProcess, count: int) -> list[str]:
    """The consumer's lines, once it has handled so many records and written their invoices."""
    await eventually(lambda: len(billing.lines()) >= count, lambda: f"{count} lines: {billing.lines()}", pause=0.5)
    await eventually(lambda: not query(example.folder, "SELECT * FROM outbox"), "an empty outbox", pause=0.5)
    return billing.lines()


async def test_the_commands_in_the_guide_on_replay_safe_consumers_work(tmp_path: Path) -> None:
    guide = "replay-safe-consumers.md"
    async with open_worked_example(guide, tmp_path) as example:
        for command in ("kubectl apply", "kubectl wait", "mkdir", "librdkafka.json", "librdkafka-producer.json"):
            await example.run(command)
        await example.run("topic produce")
        assert "`python billing.py --secret secret`" in text_of(guide)
        with running_billing(example.folder) as billing:
            await wait_for_records(example, billing, 4)
            await example.run("> prices.json")
            assert "Completed, 1 record" in await example.run("group redrive", shorten=last_line)
            await wait_for_records(example, billing, 5)
            await example.run("replay create")
            assert "Completed, 5 records" in await example.run("replay watch", shorten=last_line)
            lines = await wait_for_records(example, billing, 10)
        assert (await example.run("topic tail invoices")).count("invoice-for-") == 3
        assert query(example.folder, "SELECT * FROM customers") == [("store-1", 19_400, "Dock 7", 3)]
        assert lines == "".join(blocks(text_of(guide), "text")).splitlines()


def write_orders(example: WorkedExample) -> None:
    """An order a minute for four hours. In the last hour, every fifth order is for an article without a price."""
    client, now_ms = producer(example.kafka, partitioner="murmur2_random"), int(time.time() * 1000)
    for number in range(1, ORDERS + 1):
        is_lamp = number > ORDERS - 5 * LAMPS and number % 5 == 0
        article = "lamp" if is_lamp else ("chair", "table")[number % 2]
        customer = f"store-{number % 7 + 1}"
        value = json.dumps({"customer": customer, "sequence": number, "article": article, "address": "Dock 1"})
        at_ms = now_ms - (ORDERS + 1 - number) * 60_000
        client.produce("orders", value, customer, timestamp=at_ms, headers={"event-id": f"order-{number}"})
    assert client.flush(PATIENCE) == 0


async def count_matches(example: WorkedExample, expected: str) -> int:
    (count,) = re.findall(r"(?m)^\d+$", await example.run(expected))
    return int(count)


async def test_the_commands_in_the_guide_on_incidents_work(tmp_path: Path) -> None:
    async with open_worked_example("incident.md", tmp_path, replayPolicy={"approvals": 1}) as example:
        # The operator checks a declared partitioner only every five minutes, so it is declared once there are records.
        await example.shell("grep -v partitioner: objects.yaml | kubectl apply -f -")
        await example.shell(f"kubectl wait -f objects.yaml --for=condition=Ready --timeout={PATIENCE:.0f}s")
        secret = await example.here.secret("billing-kafka") or {}
        (example.folder / "secret").mkdir()
        for name in ("librdkafka.json", "librdkafka-producer.json"):
            (example.folder / "secret" / name).write_text(secret[name])
        write_orders(example)
        with running_billing(example.folder) as billing:
            await wait_for_records(example, billing, ORDERS)
            await example.shell("kubectl apply -f objects.yaml")
            await wait_for_status(example, GROUP, "UnknownArticle")
            await wait_for_status(example, GROUP, "TooManyDeadLetters")
            await investigate(example)
            (example.folder / "prices.json").write_text('{"chair": 4900, "table": 12000, "lamp": 2500}')
            plan = await redrive(example)
            await wait_for_records(example, billing, ORDERS + LAMPS)
            assert await count_matches(example, "--header sluice-replay-job=") == LAMPS
            await wait_for_status(example, GROUP, "redrivenBy")
            assert "shop/inc-4711" in await example.run("group show", shorten=first_paragraph)
            assert await count_matches(example, "topic search invoices") == ORDERS
        await example.run("hold release", shorten=last_line)

        async def release_is_recorded() -> bool:
            return any(
                entry["fact"] == "HoldReleased" for entry in await AuditLog(example.here.admin, lambda: None).read()
            )

        await eventually(release_is_recorded, pause=0.5)
        report = await example.run("replay report")
        assert re.findall(r"(?m)^\S+Z +(\w+):", report) == ["Planned", "Approved", "Started", "Completed"]
        assert re.search(r"Planned:.*on-call", report)
        assert re.search(r"Approved:.*team-lead", report)
        assert plan in report
        entries = re.findall(r"(?m)^\S+Z +shop/\S+ +(\w+)", await example.run("sluice audit"))
        assert entries == ["Held", "Planned", "Approved", "Started", "Completed", "HoldReleased"]


async def investigate(example: WorkedExample) -> None:
    """The guide's steps 2 to 4."""
    assert re.search(rf"(?m)^billing +Stable +1 +0 +{LAMPS} ", await example.run("sluice status"))
    await example.run("sluice doctor", code=1, shorten=finding_about_the_group)
    assert "UnknownArticle" in await example.run("group show", shorten=first_paragraph)
    assert f"{LAMPS} offsets" in await example.run("topic timeline")
    assert (await example.run("topic tail")).count("UnknownArticle: no price for 'lamp'") == 2
    assert await count_matches(example, "--text lamp") == LAMPS
    assert "-manual" in await example.run("group snapshot")
    assert "Enforced" in await example.run("hold create")


async def redrive(example: WorkedExample) -> str:
    """The guide's steps 6 to 8. Returns the hash of the plan."""
    assert f"{LAMPS} records" in await example.run("--dry-run")
    await example.run("replay create", shorten=without_warnings)
    plan: str = (await wait_for_status(example, REPLAY, "AwaitingApproval"))["plan"]["hash"]
    assert plan in await example.run("replay plan", user="team-lead", shorten=without_warnings)
    await example.run("replay approve", user="team-lead", edit=lambda command: re.sub(r"\w+$", plan, command))
    assert f"Completed, {LAMPS} records" in await example.run("replay watch", shorten=last_line)
    return plan
