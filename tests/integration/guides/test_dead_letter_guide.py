"""The commands of the guide on dead letters, exactly as the page prints them. Another client counts the records."""

import asyncio
import json
import re
from collections import Counter

from harness.integration.replay import producer, read_back
from harness.waiting import PATIENCE
from tests.integration.support.worked_examples import (
    GROUP,
    first_paragraph,
    last_line,
    open_worked_example,
    wait_for_status,
)

NOW = ("UnknownArticle", "no price for 'lamp'")
LATER = ("PaymentServiceDown", "connection refused")
NEVER = ("InvalidOrder", "no customer")
CAUSES = [NOW, LATER, NOW, NEVER, NOW, NOW, LATER, NEVER, NOW, LATER, NOW, LATER]


def write_dead_letters(kafka):
    client = producer(kafka)
    for number, (exception, message) in enumerate(CAUSES):
        failure = {"topic": "orders", "partition": "0", "offset": str(100 + number)}
        failure |= {"exception.class.name": exception, "exception.message": message}
        headers = {f"__connect.errors.{name}": value for name, value in failure.items()}
        client.produce("orders-dlq", json.dumps({"order": number}), f"store-{number}", headers=headers)
    assert client.flush(PATIENCE) == 0


async def count_sent(example):
    """How often each order has come back."""
    found = await asyncio.to_thread(read_back, example.kafka, "orders")
    return Counter(json.loads(value)["order"] for records in found.values() for _, (_, value, *_) in records)


def once_each(*causes):
    return Counter(number for number, cause in enumerate(CAUSES) if cause in causes)


def read_reasons(shown):
    return {reason: int(count) for count, reason in re.findall(r"(?m)^(?:Reasons:)? +(\d+)  (\w+)$", shown)}


def only_records(output):
    return "".join(line for line in output.splitlines(keepends=True) if " from=" in line) + "…\n"


async def test_dead_letters_with_three_causes_are_each_handled_once(tmp_path):
    async with open_worked_example("dead-letters.md", tmp_path) as example:
        await example.shell("kubectl apply -f objects.yaml")
        await example.shell(f"kubectl wait -f objects.yaml --for=condition=Ready --timeout={PATIENCE:.0f}s")
        await asyncio.to_thread(write_dead_letters, example.kafka)
        await wait_for_status(example, GROUP, "TooManyDeadLetters")

        shown = await example.run("group show", shorten=first_paragraph)
        assert read_reasons(shown) == {"UnknownArticle": 6, "PaymentServiceDown": 4, "InvalidOrder": 2}
        assert re.findall(r"Z  (\d+:\d+) ", await example.run("topic search", shorten=only_records)) == ["0:3", "0:7"]

        await example.run("replay create", shorten=last_line)
        assert "Completed, 6 records" in await example.run("replay watch", shorten=last_line)
        assert await count_sent(example) == once_each(NOW)

        assert "up to 2 dead letters were given up" in await example.run("group dismiss", shorten=last_line)
        shown = await example.run("group show", shorten=first_paragraph)
        assert "4 records are waiting" in shown
        assert read_reasons(shown) == {"PaymentServiceDown": 4}

        assert "Completed, 4 records" in await example.run("group redrive", shorten=last_line)
        assert await count_sent(example) == once_each(NOW, LATER)
