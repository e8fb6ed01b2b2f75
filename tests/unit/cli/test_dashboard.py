"""The dashboard's server: its guards, its exact numbers, its shared sessions, and what it does to ReplayJobs."""

import asyncio
import json
import re
import socket
from collections import Counter
from contextlib import asynccontextmanager, nullcontext
from copy import deepcopy
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import aiohttp
import pytest
import yaml

from harness.scenarios.browser import read_dashboard
from sluice.api.archive import ArchiveRetention, ArchiveStatus, VerificationStatus
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.api.replay_target import Target
from sluice.browse import search_topic_sampling
from sluice.browse.search import SearchProgress, SearchStep
from sluice.browse.session import BrowseError, InvalidRangeError, KafkaSession, NoUserError
from sluice.browse.user_secret_access import NamedUser
from sluice.cli import dashboard
from sluice.cli.dashboard import kafka_routes, replay_routes
from sluice.cli.dashboard.manual import RUNBOOKS, find_advice, find_runbook, read_manual
from sluice.cli.dashboard.match_times import MatchTimes
from sluice.cli.dashboard.object_routes import ObjectRoutes, summarise_archive
from sluice.cli.dashboard.replay_form import CopyForm, build_manifest
from sluice.cli.dashboard.request_authentication import TOKEN_HEADER
from sluice.cli.dashboard.requests_and_responses import encode_answer, reword_for_page
from sluice.cli.dashboard.server import serve_dashboard
from sluice.cli.dashboard.sessions import SharedSessions
from sluice.cli.dashboard.troubleshooting_routes import TroubleRoutes
from sluice.kafka.errors import KafkaError, error_from_code
from sluice.kube.errors import ForbiddenError
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.search_range import PartitionSpan, ResolvedRange
from sluice.plan.browse.user_choice import KafkaAction, KafkaNeed, describe_missing_user
from sluice.plan.kafka_types import PartitionDescription, TopicDescription
from sluice.plan.replay.planning.target import explain_refused_target
from sluice.plan.warnings.warning_codes import WarningCode

PAGE = Path(dashboard.__file__).parent / "page"
COPY = {"namespace": "shop", "cluster": "shop/demo", "topic": "orders", "target": "again", "name": "night"}
REWIND = {"namespace": "shop", "cluster": "shop/demo", "group": "billing", "name": "back", "to": "6h"}
REDRIVE = {"namespace": "shop", "cluster": "shop/demo", "group": "billing", "name": "again"}
PLAN = {"hash": "abc", "plannedAt": "2026-01-01T00:00:00Z", "offsets": 0, "partitions": []}
PLAN |= {"sourceTopicId": "s", "targetTopicId": "t"}


class Objects:
    """Keeps objects as the API server does. New ReplayJobs get ``status`` at once."""

    def __init__(self):
        self.bodies, self.created, self.status, self.forbidden = {}, [], {}, set()
        self.events = []

    async def create(self, body, *, dry_run=False):
        body = deepcopy(body) | {"status": self.status}
        body["metadata"] |= {"uid": f"uid-{len(self.created)}", "creationTimestamp": "2026-01-01T00:00:00Z"}
        if not dry_run:
            self.created.append(body)
            self.bodies[body["metadata"]["name"]] = body
        return body

    async def get(self, _version, kind, _namespace, name):
        self._check(kind)
        return self.bodies.get(name)

    async def list(self, _version, kind, namespace=None):
        self._check(kind)
        self._check(namespace)
        return [body for body in self.bodies.values() if body["kind"] == kind]

    async def patch(self, _version, _kind, _namespace, name, patch):
        self.bodies[name]["metadata"] |= patch["metadata"]

    async def delete(self, _version, _kind, _namespace, name):
        self.bodies.pop(name, None)

    async def listing(self, _version, kind, _namespace, fields):
        self._check(kind)
        uid = fields["involvedObject.uid"]
        return SimpleNamespace(bodies=[one for one in self.events if one["involvedObject"]["uid"] == uid])

    def _check(self, what):
        if what in self.forbidden:
            raise ForbiddenError(403, "Forbidden", f"{what} is forbidden")


@pytest.fixture
def objects():
    return Objects()


@pytest.fixture
async def ask(objects):
    """Sends a request as the page does, and returns status, text and headers."""
    async with serve_dashboard(objects, "shop", socket.create_server(("127.0.0.1", 0))) as address:
        origin, _, token = address.partition("/#token=")
        async with aiohttp.ClientSession(origin) as client:

            async def send(path, body=None, headers=None):
                headers = {name: value for name, value in ({TOKEN_HEADER: token} | (headers or {})).items() if value}
                async with client.request("GET" if body is None else "POST", path, json=body, headers=headers) as reply:
                    return reply.status, await reply.text(), reply.headers

            send.origin, send.token = origin, token
            yield send


async def start(ask, form, headers=None):
    shown = json.loads((await ask("/api/manifest", form))[1])
    return await ask("/api/start", form | shown, headers)


async def until(condition):
    while not condition():  # noqa: ASYNC110 - the double has no events
        await asyncio.sleep(0.001)


async def test_data_and_actions_need_the_token_but_the_page_does_not(ask, objects):
    assert (await ask("/api/replays?namespace=shop"))[0] == 200
    for token in (None, ask.token[:-1], ask.token + "x", "ä"):
        assert (await ask("/api/replays?namespace=shop", headers={TOKEN_HEADER: token}))[0] == 401
        assert (await ask("/api/start", COPY, {TOKEN_HEADER: token}))[0] == 401
    assert objects.created == []
    status, text, _ = await ask("/", headers={TOKEN_HEADER: None})
    assert (status, ask.token in text) == (200, False)


async def test_another_host_or_origin_is_refused_even_with_the_token(ask, objects):
    port = ask.origin.rpartition(":")[2]
    for headers in (
        {"Host": f"example.com:{port}"},
        {"Host": "127.0.0.1"},
        {"Origin": "http://example.com"},
        {"Origin": "http://127.0.0.1:1"},
        {"Origin": "null"},
    ):
        assert [(await ask("/", headers=headers))[0], (await ask("/api/start", COPY, headers))[0]] == [403, 403]
    assert objects.created == []
    assert (await start(ask, COPY, {"Host": f"localhost:{port}", "Origin": f"http://localhost:{port}"}))[0] == 200


async def test_every_route_has_all_guards(ask):
    parts = (ObjectRoutes(None, "shop"), replay_routes.ReplayRoutes(None), kafka_routes.KafkaRoutes(None, None))
    parts += (TroubleRoutes(None),)
    for route in (route for part in parts for route in part.routes()):
        body, wrong = (
            COPY if route.method == "POST" else None,
            ({TOKEN_HEADER: None}, {"Host": "a"}, {"Origin": "null"}),
        )
        assert [(await ask(route.path, body, headers))[0] for headers in wrong] == [401, 403, 403], route.path


@pytest.mark.parametrize(
    "path",
    [
        "replay?namespace=shop&name=../secrets",
        "replay?namespace=..&name=night",
        "overview?namespace=shop/secrets",
        "object?namespace=shop&kind=Secret&name=reader",
        "object?namespace=shop&kind=Topic&name=../secrets",
        "topics?namespace=shop&cluster=shop/..",
        "topics?namespace=shop&cluster=demo&user=a/secrets/b",
        "timeline?namespace=shop&cluster=demo&topic=orders&buckets=0",
    ],
)
async def test_a_name_or_number_that_cannot_be_is_refused_before_any_request(ask, objects, path):
    objects.get = objects.list = None
    assert (await ask(f"/api/{path}"))[0] in (400, 422)


async def test_only_the_pages_own_files_are_served_and_every_answer_has_the_policy(ask):
    for path, wanted in {**{f"/{file.name}": 200 for file in PAGE.iterdir()}, "/..%2Fserver.py": 404}.items():
        status, _, headers = await ask(path)
        assert status == wanted
        assert "default-src 'none'" in headers["Content-Security-Policy"]
        assert "require-trusted-types-for 'script'" in headers["Content-Security-Policy"]


def test_the_page_names_no_other_host_and_never_writes_html():
    for file in PAGE.iterdir():
        text = file.read_text().replace("http://www.w3.org/2000/svg", "")
        assert re.findall(r"https?://|innerHTML|outerHTML|insertAdjacentHTML|document\.write", text) == [], file.name


def test_only_dead_letters_are_called_waiting_in_a_groups_summary_and_a_disk_says_what_is_used():
    summary = re.search(r"function summary\(.*?\n}", (PAGE / "group.js").read_text(), re.DOTALL)[0]
    assert "Oldest unread record" in summary
    assert "waiting" not in summary
    assert "${disk.used} of ${disk.size} used" in (PAGE / "overview.js").read_text()


@pytest.mark.parametrize(("phase", "records"), [("Completed", 9), ("AwaitingApproval", None), ("Cancelled", None)])
async def test_the_list_of_replays_counts_what_a_dismissal_has_given_up(ask, objects, phase, records):
    objects.status = {"phase": phase, "plan": PLAN | {"offsets": 9, "destinations": []}}
    source = {"deadLettersOf": "billing", "range": {"from": {"at": "Waiting"}}}
    spec = {"clusterRef": {"name": "demo"}, "mode": "Dismiss", "source": source}
    await objects.create({"kind": "ReplayJob", "metadata": {"namespace": "shop", "name": "hopeless"}, "spec": spec})
    (listed,) = json.loads((await ask("/api/replays?namespace=shop"))[1])["replays"]
    assert (listed["mode"], listed["records"]) == ("Dismiss", records)


def test_numbers_that_javascript_would_round_are_sent_as_text():
    answer = {"offsets": [2**53 - 1, 2**53 + 1, -(2**63)], "lag": None, "ready": True, "name": "a\udc80"}
    assert json.loads(encode_answer(answer)) == answer | {
        "offsets": [2**53 - 1, "9007199254740993", "-9223372036854775808"],
        "name": "a\\udc80",
    }


async def test_the_manifest_has_the_range_and_the_selection_and_is_what_is_started(ask, objects):
    form = COPY | {"from": "2026-01-01T02:00:00Z", "key": "N1", "keyMatch": "prefix", "header": "carrier=UA"}
    form |= {"where": "value.a > 1", "excludeOnError": True, "ordering": "SkipSuperseded"}
    manifest = yaml.safe_load(json.loads((await ask("/api/manifest", form))[1])["manifest"])
    assert objects.created == []
    assert manifest["spec"] == {
        "clusterRef": {"name": "demo"},
        "source": {"topic": "orders", "range": {"from": {"time": "2026-01-01T02:00:00Z"}, "to": {"at": "Latest"}}},
        "target": {"topic": "again"},
        "ordering": "SkipSuperseded",
        "select": {
            "key": {"prefix": ["N1"]},
            "headers": [{"name": "carrier", "exact": ["UA"]}],
            "value": {"cel": "value.a > 1", "onError": "Exclude"},
        },
    }
    await start(ask, form)
    assert [body["spec"] for body in objects.created] == [manifest["spec"]]


@pytest.mark.parametrize("changed", [{"target": "other"}, {"namespace": "bank"}, {"cluster": "b"}, {"from": "6h"}])
async def test_nothing_is_started_but_the_manifest_on_the_screen(ask, objects, changed):
    shown = json.loads((await ask("/api/manifest", COPY))[1])
    status, text, _ = await ask("/api/start", COPY | changed | shown)
    assert (status, "press Plan again" in text, objects.created) == (422, True, [])


def test_shared_messages_name_the_pages_controls_and_leave_commands_alone():
    notes = [
        str(
            NoUserError(
                describe_missing_user("shop", "demo", KafkaNeed(KafkaAction.READ, "a--to"), []), may_name_user=True
            )
        ),
        "the records are outside this range: leave out --from and --to to see them",
        "--read-to-end also finds records; kubectl sluice status -n shop --topic x",
    ]
    user, outside, late = json.loads(encode_answer({"notes": notes}))["notes"]
    assert re.search(r"topic a--to\..* or specify one with the menu User$", user)
    assert outside.endswith("range: leave out From and To to see them")
    assert late == '"Read to end" also finds records; kubectl sluice status -n shop --topic x'


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({"name": "Last Night"}, "such as last-night"),
        ({"from": "yesterday"}, "isn't valid. Use an offset"),
        ({"to": "tomorrow"}, "To tomorrow"),
        ({"namespace": "../x"}, "namespace"),
        ({"target": None}, "target"),
    ],
)
async def test_a_mistake_in_a_form_is_named(ask, wrong, said):
    status, text, _ = await ask("/api/manifest", COPY | wrong)
    assert status in (400, 422)
    assert said in text


async def test_a_plan_comes_from_a_dry_run_of_the_whole_spec_which_is_deleted(ask, objects):
    objects.status = {"phase": "Planned", "plan": PLAN | {"warnings": ["it repeats"]}}
    plan = json.loads((await ask("/api/plan", COPY | {"key": "k"}))[1])
    assert (plan["planHash"], [one["text"] for one in plan["warnings"]]) == ("abc", ["it repeats"])
    assert [(body["spec"]["dryRun"], body["spec"]["select"]) for body in objects.created] == [
        (True, {"key": {"exact": ["k"]}})
    ]
    assert objects.bodies == {}


@pytest.mark.parametrize(("accept", "risks"), [([], ["OffsetLooksLikeTime"]), (["OffsetLooksLikeTime"], [])])
async def test_a_refused_plan_comes_with_its_refusal_and_the_risks_that_are_not_accepted(ask, objects, accept, risks):
    ready = {"type": "Ready", "status": "False", "reason": "Refused", "message": "there are reasons"}
    plan = PLAN | {"warnings": ["a risk"], "warningCodes": ["OffsetLooksLikeTime"]}
    objects.status = {
        "phase": "Refused",
        "plan": plan,
        "conditions": [ready | {"lastTransitionTime": PLAN["plannedAt"]}],
    }

    shown = json.loads((await ask("/api/plan", COPY | {"accept": accept}))[1])

    assert (shown["planHash"], shown["refusal"]) == ("abc", "there are reasons")
    assert shown["risks"] == risks


async def test_a_replay_starts_with_the_accepted_risks_only_if_its_manifest_has_shown_them(ask, objects):
    accepting = COPY | {"accept": ["OffsetLooksLikeTime"]}
    without_risks = json.loads((await ask("/api/manifest", COPY))[1])
    assert (await ask("/api/start", accepting | without_risks))[0] == 422

    await start(ask, accepting)

    assert [body["spec"]["accept"] for body in objects.created] == [["OffsetLooksLikeTime"]]


async def test_a_plan_that_does_not_come_says_so_and_leaves_no_dry_run(ask, objects, monkeypatch):
    monkeypatch.setattr(replay_routes, "_PLAN_SECONDS", 0)
    assert (await ask("/api/plan", COPY))[:2] == (422, "the operator hasn't processed it yet")
    assert objects.bodies == {}


async def test_a_plan_does_not_wait_for_a_topic_that_is_missing(ask, objects, monkeypatch):
    monkeypatch.setattr(replay_routes, "_PLAN_SECONDS", float("inf"))
    missing = {"type": "Ready", "status": "False", "reason": "TopicNotFound", "message": "create it"}
    objects.status = {"conditions": [missing | {"observedGeneration": 1, "lastTransitionTime": "2026-01-01T00:00:00Z"}]}
    assert (await ask("/api/plan", COPY))[:2] == (422, "TopicNotFound: create it")
    assert objects.bodies == {}


async def test_a_dry_run_is_deleted_when_the_page_is_closed_meanwhile(ask, objects):
    planning = asyncio.create_task(ask("/api/plan", COPY))
    await until(lambda: objects.bodies)
    (listed,) = json.loads((await ask("/api/replays?namespace=shop"))[1])["replays"]
    assert listed["mode"] == "Copy (dry run)"  # so that one that stays is seen
    planning.cancel()
    await until(lambda: not objects.bodies)


async def test_the_server_ends_only_after_it_has_deleted_a_dry_run_that_was_being_created(objects, monkeypatch):
    create, asked, ending = objects.create, asyncio.Event(), asyncio.Event()

    async def create_late(body, *, dry_run=False):
        if not dry_run:
            asked.set()
            await ending.wait()
        return await create(body, dry_run=dry_run)

    async def let_creation_arrive(_):
        ending.set()

    monkeypatch.setattr(SharedSessions, "close", let_creation_arrive)  # the server's last step
    objects.create = lambda *body, **more: asyncio.shield(create_late(*body, **more))  # a sent request arrives
    async with serve_dashboard(objects, "shop", socket.create_server(("127.0.0.1", 0))) as address:
        origin, _, token = address.partition("/#token=")
        async with aiohttp.ClientSession(origin, headers={TOKEN_HEADER: token}) as client:
            planning = asyncio.ensure_future(client.post("/api/plan", json=COPY))
            await asked.wait()
            planning.cancel()
    assert (len(objects.created), objects.bodies) == (1, {})


async def test_an_approval_is_only_for_the_plan_and_the_object_on_the_screen(ask, objects):
    objects.status = {"phase": "AwaitingApproval", "plan": PLAN}
    await start(ask, COPY)
    approval = {"namespace": "shop", "name": "night", "uid": "uid-0", "act": "approve", "plan": "abc"}
    assert "you specified plan old" in (await ask("/api/act", approval | {"plan": "old"}))[1]
    assert (await ask("/api/act", approval | {"plan": ""}))[0] == 422
    assert "created again" in (await ask("/api/act", approval | {"uid": "earlier"}))[1]
    assert "annotations" not in objects.bodies["night"]["metadata"]
    await ask("/api/act", approval)
    assert objects.bodies["night"]["metadata"]["annotations"]["sluice.dev/approve"].startswith("abc ")


async def test_what_the_person_may_not_list_is_noted_or_refused(ask, objects):
    await start(ask, COPY)
    objects.forbidden = {None, "Namespace", "MessagingCluster"}
    listed = json.loads((await ask("/api/replays?namespace=shop"))[1])
    assert (len(listed["replays"]), listed["notes"]) == (
        1,
        ["you don't have permission to list the ReplayJobs of other namespaces"],
    )
    assert json.loads((await ask("/api/scope"))[1])["namespaces"] is None
    overview = json.loads((await ask("/api/overview?namespace=shop"))[1])
    assert "you don't have permission to read MessagingCluster shop/demo" in overview["notes"]
    objects.forbidden = {"ReplayJob"}
    assert (await ask("/api/replays?namespace=shop"))[:2] == (403, "ReplayJob is forbidden")


async def test_the_overview_has_archives_and_what_is_wrong_but_no_finished_replay(ask, objects):
    not_ready = {"conditions": [{"type": "Ready", "status": "False", "reason": "Failed", "message": "it broke"}]}
    objects.status = not_ready | {"phase": "Failed"}
    await start(ask, COPY)
    objects.status = not_ready | {"topics": 3, "restorePoint": "2026-01-01T00:00:00Z"}
    spec = {"clusterRef": {"name": "demo"}, "storage": {"url": "s3://vault/demo"}}
    await objects.create({"kind": "Archive", "metadata": {"namespace": "shop", "name": "vault"}, "spec": spec})
    overview = json.loads((await ask("/api/overview?namespace=shop"))[1])
    assert [(one["name"], one["troubles"][0]["message"]) for one in overview["troubled"]] == [("vault", "it broke")]
    assert [(one["url"], one["topics"], one["keep"]) for one in overview["archives"]] == [("s3://vault/demo", 3, None)]


def test_an_archive_has_the_keep_in_force_and_the_result_of_its_verification():
    now = datetime(2026, 1, 2, tzinfo=UTC)
    failed = {"type": "Verified", "status": "False", "reason": "VerificationFailed", "message": "it has 1 problem"}
    status = ArchiveStatus(
        retention=ArchiveRetention(keep="90d", checked_at=now),
        verification=VerificationStatus(start_time=now, completion_time=now),
    )
    spec = {"clusterRef": {"name": "demo"}, "storage": {"url": "s3://vault/demo"}, "keep": "30d"}
    body = {"kind": "Archive", "metadata": {"namespace": "shop", "name": "vault"}, "spec": spec}
    new = summarise_archive(body, now)
    assert (new["keep"], new["sound"], new["restorePoint"]) == ("30d", None, None)
    old = summarise_archive(body | {"status": status.manifest() | {"conditions": [failed]}}, now)
    assert (old["keep"], old["sound"], old["verifiedAt"]) == ("90d", False, "2026-01-02T00:00:00Z")


async def test_a_search_says_that_text_which_is_copied_from_the_page_may_not_be_found(ask, objects, monkeypatch):
    async def resolve(*_, **__):
        return ResolvedRange(topic_id="id", spans=())

    async def find_one(*_, **__):
        yield SearchStep((), SearchProgress(offsets=1, matches=1, ended="EndOfRange"))

    await objects.create({"kind": "MessagingCluster", "metadata": {"namespace": "shop", "name": "demo"}, "spec": {}})
    monkeypatch.setattr(kafka_routes, "open_session", lambda *_: nullcontext(KafkaSession(None, "User shop/reader")))
    monkeypatch.setattr(kafka_routes, "resolve_range", resolve)
    monkeypatch.setattr(kafka_routes, "search_topic", find_one)
    lines = (await ask("/api/search", COPY | {"text": '"carrier": "UA"'}))[1].splitlines()
    (note,) = json.loads(lines[0])["notes"]
    assert re.fullmatch('"Value contains" compares bytes.*: "Expression" finds all such records', note)


async def test_a_search_takes_a_binary_key_as_it_is_shown_and_says_what_it_saw_instead(ask, objects, monkeypatch):
    async def resolve(*_, **__):
        return ResolvedRange(topic_id="id", spans=(PartitionSpan(0, 0, 1),))

    async def sample(*_):
        return [RawRecord(0, 0, 0, b"\0\5", b"a")]

    async def find_nothing(*_, **__):
        yield SearchStep((), SearchProgress(offsets=1, ended="EndOfRange"))

    await objects.create({"kind": "MessagingCluster", "metadata": {"namespace": "shop", "name": "demo"}, "spec": {}})
    monkeypatch.setattr(kafka_routes, "open_session", lambda *_: nullcontext(KafkaSession(None, "User shop/reader")))
    monkeypatch.setattr(kafka_routes, "resolve_range", resolve)
    monkeypatch.setattr(kafka_routes, "search_topic", find_nothing)
    monkeypatch.setattr(search_topic_sampling, "resolve_range", resolve)
    monkeypatch.setattr(search_topic_sampling, "sample_records", sample)
    last = json.loads((await ask("/api/search", COPY | {"key": "0x0011"}))[1].splitlines()[-1])
    assert "look like 0x0005" in last["notes"][0]
    manifest = build_manifest(CopyForm.model_validate(COPY | {"key": "0x0011"} | last["replay"]))
    assert manifest["spec"]["select"] == {"value": {"cel": 'keyHex in ["0011"]'}}


async def test_a_search_from_a_time_of_day_explains_the_missing_partition(ask, objects, monkeypatch):
    async def resolve(*_, **__):
        raise InvalidRangeError("there is no partition 14")

    await objects.create({"kind": "MessagingCluster", "metadata": {"namespace": "shop", "name": "demo"}, "spec": {}})
    monkeypatch.setattr(kafka_routes, "open_session", lambda *_: nullcontext(KafkaSession(None, "User shop/reader")))
    monkeypatch.setattr(kafka_routes, "resolve_range", resolve)
    error = json.loads((await ask("/api/search", COPY | {"from": "14:30"}))[1])["error"]
    assert error.startswith("there is no partition 14")
    assert error.endswith("T14:30Z")


async def test_refused_credentials_are_a_message_in_a_listing_and_in_a_search(ask, monkeypatch):
    def refuse(*_):
        raise KafkaError("the brokers refuse the certificate")

    monkeypatch.setattr(kafka_routes, "open_session", refuse)
    assert (await ask("/api/topics?namespace=shop&cluster=demo"))[:2] == (422, "the brokers refuse the certificate")
    assert json.loads((await ask("/api/search", COPY))[1]) == {"error": "the brokers refuse the certificate"}


async def test_an_old_session_is_replaced_and_stays_open_until_its_last_request_ends():
    sessions, opened, closed = SharedSessions(seconds=0.001), [], []

    @asynccontextmanager
    async def connect():
        opened.append(number := len(opened))
        try:
            yield number
        finally:
            closed.append(number)

    async def borrow():
        async with sessions.borrow("key", connect) as number:
            return number

    assert await asyncio.gather(borrow(), borrow()) == [0, 0]
    async with sessions.borrow("key", connect) as long:
        while await borrow() == long:  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        assert long not in closed
    await until(lambda: long in closed)
    await sessions.close()
    assert sorted(closed) == opened


async def test_a_session_that_cannot_be_opened_is_tried_again():
    sessions, outcomes = SharedSessions(), [BrowseError("no route"), None]

    @asynccontextmanager
    async def connect():
        if error := outcomes.pop(0):
            raise error
        yield "session"

    with pytest.raises(BrowseError, match="no route"):
        async with sessions.borrow("key", connect):
            pass
    async with sessions.borrow("key", connect) as session:
        assert session == "session"
    await sessions.close()


async def test_a_target_with_fewer_partitions_is_refused_with_a_remedy_that_the_page_has(ask, objects):
    def topic(count):
        return TopicDescription(
            "t",
            "id",
            tuple(PartitionDescription(id=n, leader=0, leader_epoch=0, replicas=(0,), isr=(0,)) for n in range(count)),
        )

    why = explain_refused_target(Target(topic="t"), [0, 1], topic(2), topic(1))
    ready = {"type": "Ready", "status": "False", "reason": "Refused", "lastTransitionTime": "x"}
    objects.status = {"phase": "Refused", "conditions": [ready | {"message": why}]}
    assert 'ByKey ("By key" under Partitions).' in (await ask("/api/plan", COPY))[1]
    assert "partitioning: ByKey" in (await ask("/api/manifest", COPY | {"partitioning": "ByKey"}))[1]


@pytest.mark.parametrize(
    ("typed", "bound"),
    [
        ("2013-03-02 13:23:00.000 ", {"time": "2013-03-02T13:23:00Z"}),
        ("2013-02-01 11:00", {"time": "2013-02-01T11:00:00Z"}),
        ("2013-02-01T9:05:30", {"time": "2013-02-01T09:05:30Z"}),
        ("2013-02-01 11:00+01:00", {"time": "2013-02-01T11:00:00+01:00"}),
        ("snapshot:billing@2013-02-01 11:00", {"snapshotAt": {"group": "billing", "time": "2013-02-01T11:00:00Z"}}),
    ],
)
def test_a_time_without_a_zone_is_in_utc_as_the_page_says(typed, bound):
    manifest = build_manifest(CopyForm.model_validate(COPY | {"from": typed}))
    assert manifest["spec"]["source"]["range"]["from"] == bound


async def test_a_rewind_of_one_partition_moves_no_other(ask):
    form = REWIND | {"topic": "orders", "partition": "0", "to": "offset:38"}
    rewind = yaml.safe_load(json.loads((await ask("/api/rewind/manifest", form))[1])["manifest"])["spec"]["rewind"]
    assert (rewind["topics"], rewind["to"]) == ([{"topic": "orders", "partitions": [0]}], {"offset": 38})


async def make_billing(objects, **letters):
    spec = {"clusterRef": {"name": "demo"}, "topics": ["orders"], "deadLetters": {"topic": "orders-dlq", **letters}}
    await objects.create({"kind": "ConsumerGroup", "metadata": {"namespace": "shop", "name": "billing"}, "spec": spec})


async def test_a_redrive_of_a_group_without_a_format_says_what_to_set(ask, objects):
    await make_billing(objects)
    status, text, _ = await ask("/api/redrive/manifest", REDRIVE)
    assert (status, "has no spec.deadLetters.format" in text) == (422, True)


async def test_a_redrive_can_send_dead_letters_that_have_reached_the_default_limit(ask, objects):
    await make_billing(objects, format="Connect")
    _, text, _ = await ask("/api/redrive/manifest", REDRIVE | {"maxReplays": "5"})
    assert "maxReplays: 5" in json.loads(text)["manifest"]


async def test_a_dismissal_is_listed_and_has_a_page(ask, objects):
    source = {"deadLettersOf": "billing", "range": {"from": {"at": "Waiting"}}}
    spec = {"clusterRef": {"name": "demo"}, "mode": "Dismiss", "source": source}
    objects.status = {"phase": "AwaitingApproval", "plan": PLAN | {"offsets": 3, "destinations": []}}
    await objects.create({"kind": "ReplayJob", "metadata": {"namespace": "shop", "name": "hopeless"}, "spec": spec})
    (listed,) = json.loads((await ask("/api/replays?namespace=shop"))[1])["replays"]
    shown = json.loads((await ask("/api/replay?namespace=shop&name=hopeless"))[1])
    assert (listed["mode"], shown["planHash"]) == ("Dismiss", "abc")


async def test_a_replays_page_has_the_heaviest_warning_first(ask, objects):
    codes = [WarningCode.RECOMPRESSED, WarningCode.KEYS_SPLIT, WarningCode.START_DELETED]
    objects.status = {"plan": PLAN | {"warnings": ["light", "middle", "heavy"], "warningCodes": codes}}
    await start(ask, COPY)
    shown = json.loads((await ask("/api/replay?namespace=shop&name=night"))[1])["warnings"]
    assert [(one["weight"], one["text"]) for one in shown] == [("loss", "heavy"), ("harm", "middle"), ("note", "light")]


async def test_a_rewind_to_an_age_starts_at_the_time_that_its_manifest_shows(ask, objects):
    form = REWIND | {"topic": "orders", "now": "2026-01-01T08:00:00Z"}
    shown = json.loads((await ask("/api/rewind/manifest", form))[1])
    assert (await ask("/api/rewind/start", REWIND | {"topic": "orders"} | shown))[0] == 200
    rewind = {"group": "billing", "to": {"time": "2026-01-01T02:00:00Z"}, "topics": [{"topic": "orders"}]}
    rewind |= {"waitForInactiveSeconds": 600}
    assert [body["spec"]["rewind"] for body in objects.created] == [rewind]
    for changed in ({"onlyBack": True}, {"group": "other"}, {"topic": ""}):
        assert "press Plan again" in (await ask("/api/rewind/start", form | shown | changed))[1]
    assert len(objects.created) == 1


@pytest.mark.parametrize(
    ("phase", "only_back", "risks"), [("Refused", False, ["RecordsSkipped"]), ("Planned", True, None)]
)
async def test_a_rewind_that_its_implied_direction_holds_back_offers_to_accept_the_skip(
    ask, objects, phase, only_back, risks
):
    plan = {"moved": 0, "backward": 0, "forward": 0, "warnings": ["it stays"], "warningCodes": ["NotReached"]}
    objects.status = {"phase": phase, "rewind": {"hash": "h", "plannedAt": "2026-01-01T00:00:00Z", **plan}}

    status, text, _ = await ask("/api/rewind/plan", REWIND | {"to": "38", "onlyBack": only_back})

    assert status == 200, text
    assert json.loads(text).get("risks") == risks
    assert ("refusal" in json.loads(text)) is (phase == "Refused")


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({"to": "yesterday"}, "To yesterday isn't valid"),
        ({"to": " "}, "set To to specify where"),
        ({"name": "Back"}, "such as back"),
    ],
)
async def test_a_mistake_in_a_rewind_is_named(ask, wrong, said):
    status, text, _ = await ask("/api/rewind/manifest", REWIND | wrong)
    assert (status, said in text) == (422, True), text


async def test_a_replays_page_has_the_records_without_a_result_by_cause(ask, objects):
    problems = [
        {"cause": "NotJSON", "records": 6, "partition": 1, "offset": 17, "reason": "it isn't JSON"},
        {"cause": "DifferentTypes", "records": 1, "partition": 0, "offset": 3, "reason": "string with int"},
    ]
    progress = {"offsetsDone": 9, "percent": 100, "records": 2, "bytes": 1, "recordsPerSecond": 0}
    progress |= {"filtered": 7, "unevaluated": 6}
    plan = PLAN | {"partitions": [{"partition": 1, "start": 0, "end": 20, "shard": 0}]}
    objects.status = {"phase": "Completed", "plan": plan, "progress": progress | {"expressionProblems": problems}}
    await start(ask, COPY | {"where": "value.id == 5"})
    shown = json.loads((await ask("/api/replay?namespace=shop&name=night"))[1])
    assert shown["progress"] == "Completed, 2 records, 1 byte, 1 not selected, 6 not evaluated"
    assert "--where 'value.id == 5' --unevaluated All" in shown["listing"][1]
    assert [(one["text"], one["example"]) for one in shown["problems"]] == [
        ("6 aren't JSON (NotJSON)", "offset 17 of partition 1: it isn't JSON"),
        ("in 1 record, it compares values of different types", "offset 3 of partition 0: string with int"),
    ]


@pytest.mark.parametrize("step_ms", [7, 1000, 61_000, 3_600_001, 86_400_000, 10**13])
def test_the_times_of_any_number_of_matches_fit_into_few_cells_and_none_is_lost(step_ms):
    stamps, times = [1_700_000_000_000 + number * step_ms for number in range(12_000)], MatchTimes()
    for first in range(0, len(stamps), 4000):
        times.add([RawRecord(0, 0, stamp, None, None) for stamp in (None, *stamps[first : first + 4000])])
    found = times.report(is_last=True)["matchTimes"]
    width, last = found["cellMs"], timedelta(days=365_000) // timedelta(milliseconds=1)
    assert len(found["cells"]) <= 5000
    assert dict(found["cells"]) == Counter(min(stamp, last) // width * width for stamp in stamps)


def test_notes_have_no_error_codes_of_kafka_but_keep_the_names_of_users():
    notes = [error_from_code(code, "topic orders").message for code in (29, 6)] + ["no value is (ORDER_SHIPPED)"]
    denied, moving, own = json.loads(encode_answer({"notes": notes}))["notes"]
    assert denied.endswith("grant it the required ACLs.")
    assert re.fullmatch(r'topic orders: Kafka returned "not leader [a-z ]+"\.', moving)
    assert own == notes[2]


@pytest.mark.parametrize("forbidden", [set(), {"MessagingCluster"}])
async def test_the_page_does_not_open_a_cluster_that_a_colleague_has_mistyped(ask, objects, forbidden):
    for name, cluster, reason in (("orders", "kafka/demo", "Ready"), ("typo", "shop/demo", "ClusterNotFound")):
        objects.status = {"conditions": [{"type": "Ready", "reason": reason}]}
        spec = {"clusterRef": dict(zip(("namespace", "name"), cluster.split("/"), strict=True))}
        await objects.create({"kind": "Topic", "metadata": {"namespace": "shop", "name": name}, "spec": spec})
    objects.forbidden = forbidden
    scope = json.loads((await ask("/api/scope?namespace=shop"))[1])
    assert (scope["clusters"], scope["missing"]) == (["kafka/demo", "shop/demo"], ["shop/demo"])


async def test_the_printed_address_is_enough_to_read_the_page_and_the_namespaces_cluster(objects):
    spec = {"clusterRef": {"namespace": "kafka", "name": "demo"}}
    await objects.create({"kind": "Topic", "metadata": {"namespace": "shop", "name": "orders"}, "spec": spec})
    async with serve_dashboard(objects, "shop", socket.create_server(("127.0.0.1", 0))) as address:
        assert "<title>Sluice</title>" in await asyncio.to_thread(read_dashboard, address, "/")
        scope = json.loads(await asyncio.to_thread(read_dashboard, address, "/api/scope"))
    assert (scope["namespace"], scope["clusters"], scope["missing"]) == ("shop", ["kafka/demo"], [])


async def test_the_overview_has_only_what_the_namespace_has_or_uses(ask, objects):
    objects.status = {"conditions": [{"type": "Ready", "status": "False", "reason": "KafkaUnreachable"}]}
    for name in ("demo", "other"):
        head = {"kind": "MessagingCluster", "metadata": {"namespace": "kafka", "name": name}}
        await objects.create(head | {"spec": {"external": {"bootstrapServers": ["a:1"]}}})
        spec = {"clusterRef": {"name": name}, "storage": {"url": f"s3://vault/{name}"}}
        await objects.create(
            {"kind": "Archive", "metadata": {"namespace": "kafka", "name": f"{name}-s3"}, "spec": spec}
        )
    objects.status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "False", "reason": "Running"}]}
    await start(ask, COPY | {"cluster": "kafka/demo"})
    overview = json.loads((await ask("/api/overview?namespace=shop"))[1])
    assert sorted(one["name"] for one in overview["troubled"]) == ["demo", "demo-s3"]
    assert [one["object"]["name"] for one in overview["clusters"] + overview["archives"]] == ["demo", "demo-s3"]
    assert [one["name"] for one in overview["elsewhere"]] == ["other"]


async def test_a_failed_replay_has_its_newest_events_and_its_runbook_or_says_why_not(ask, objects):
    failed = {"type": "Ready", "status": "False", "reason": "WorkerFailed", "message": "it broke"}
    objects.status = {"phase": "Failed", "conditions": [failed]}
    await start(ask, COPY)
    objects.events = [
        {"metadata": {"uid": f"e{n}"}, "involvedObject": {"uid": "uid-0"}, "eventTime": f"2026-01-01T00:00:{n:02}Z"}
        for n in range(52)
    ]
    path = "/api/object?namespace=shop&kind=ReplayJob&name=night"
    shown = json.loads((await ask(path))[1])
    ((trouble,), events) = shown["troubles"], shown["events"]
    assert (trouble["runbook"], trouble["page"]) == ("runbooks/SluiceReplayFailed.md", "troubleshooting/replays.md")
    assert trouble["heading"] == "WorkerFailed"
    assert "`backoffLimit`" in trouble["cause"]
    assert trouble["remedy"].startswith("Fix the error")
    assert (events[0]["uid"], len(events), shown["notes"][0][:27]) == ("e51", 50, "2 older Events are left out")
    objects.forbidden = {"Event"}
    shown = json.loads((await ask(path))[1])
    assert (shown["events"], shown["notes"]) == (
        None,
        ["you don't have permission to list the Events of namespace shop"],
    )


def test_every_reason_has_advice_and_every_runbook_that_is_named_is_in_the_package():
    assert [reason for reason in Reason if not find_advice(reason)["cause"]] == []
    assert find_advice("OfALaterRelease")["page"] in read_manual()
    replays = [find_runbook("ReplayJob", "Refused", has_ended=ended) for ended in (True, False)]
    assert {*replays, *(f"runbooks/{name}.md" for name in RUNBOOKS)} <= read_manual().keys()


def test_the_page_advises_a_restart_for_a_secret_because_its_menu_has_only_users():
    advice = reword_for_page("specify its Secret with --user SECRET, and write it as kafka/NAME")
    assert advice == "specify its Secret with kubectl sluice dashboard --user SECRET, and write it as kafka/NAME"
    assert reword_for_page(advice) == advice


async def test_the_named_user_is_the_default_only_on_its_own_cluster(objects, monkeypatch):
    used = []

    def refuse(_kube, _namespace, cluster, _need, user):
        used.append((cluster.name, user))
        raise KafkaError("no answer")

    monkeypatch.setattr(kafka_routes, "open_session", refuse)
    for name in ("cloud", "strimzi"):
        await objects.create({"kind": "MessagingCluster", "metadata": {"namespace": "shop", "name": name}, "spec": {}})
    named = NamedUser(Key("MessagingCluster", "shop", "strimzi"), "shop/reader")
    async with serve_dashboard(objects, "shop", socket.create_server(("127.0.0.1", 0)), named) as address:
        origin, _, token = address.partition("/#token=")
        async with aiohttp.ClientSession(origin, headers={TOKEN_HEADER: token}) as client:
            assert (await (await client.get("/api/scope")).json())["clusters"] == ["shop/strimzi", "shop/cloud"]
            for query in ("cluster=strimzi", "cluster=cloud", "cluster=strimzi&user=other"):
                await (await client.get(f"/api/topics?namespace=shop&{query}")).read()
    assert used == [("strimzi", "shop/reader"), ("cloud", None), ("strimzi", "other")]
