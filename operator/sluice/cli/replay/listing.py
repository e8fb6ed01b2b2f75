"""``replay list``: the ReplayJobs of a namespace, with what each has done and who requested it."""

from typing import Any, Final

from sluice.api.base import API_VERSION, REQUESTED_BY
from sluice.api.body import Body, status_of
from sluice.api.objects import InvalidSpecError, clusters_of, key_of, parse, parse_spec, ready_condition
from sluice.api.replay_phase import ReplayPhase
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.cli.kubernetes import require_namespace, with_kubernetes
from sluice.cli.printing import format_output, format_table, print_note
from sluice.kube.client import Kube
from sluice.plan.text import join_some

_HEADINGS: Final = ("NAME", "CREATED", "MODE", "SOURCE", "TARGET", "PHASE", "RECORDS", "REQUESTED BY")
_DELETED: Final = (
    "Replays whose ReplayJob was deleted aren't listed. To see those, run kubectl sluice audit with a User that may "
    "read the audit log."
)


@with_kubernetes
async def run_list_replays(kube: Kube, everywhere: bool, output: str | None, namespace: str) -> int:
    """Print the ReplayJobs of a namespace, or of all, the newest last; return the exit code."""
    bodies = await kube.list(API_VERSION, "ReplayJob", None if everywhere else namespace)
    if not bodies and not everywhere:
        await require_namespace(kube, namespace)
    bodies = sorted(bodies, key=lambda body: (body["metadata"]["creationTimestamp"], key_of(body)))
    rows = [_summarize_replay(body) for body in bodies]
    if output is not None:
        print(format_output(rows, output))
        return 0
    if rows:
        cells = (_list_cells(row, body, with_namespace=everywhere) for row, body in zip(rows, bodies, strict=True))
        print(format_table(_HEADINGS, cells))
    elif everywhere:
        print_note("no replays in any namespace")
    else:
        print_note(f"no replays in namespace {namespace}; use -A to list the replays of all namespaces")
    return print_note(_DELETED)


def _summarize_replay(body: Body) -> dict[str, Any]:
    key = key_of(body)
    status = status_of(body)
    progress = status.get("progress") or {}
    ready = ready_condition(body)
    cluster = next(clusters_of(body), None)
    return {
        "namespace": key.namespace,
        "name": key.name,
        "cluster": None if cluster is None else f"{cluster.namespace}/{cluster.name}",
        "mode": body["spec"].get("mode", Mode.COPY.value),
        "dryRun": body["spec"].get("dryRun", False),
        **_name_subjects(body),
        "phase": status.get("phase", ReplayPhase.PENDING.value),
        "reason": ready.get("reason"),
        "message": ready.get("message"),
        "percent": progress.get("percent"),
        "records": progress.get("records"),
        "requestedBy": (body["metadata"].get("annotations") or {}).get(REQUESTED_BY),
        "created": body["metadata"]["creationTimestamp"],
        "finished": status.get("completionTime"),
    }


def _name_subjects(body: Body) -> dict[str, Any]:
    """The group and the topics of a replay. They are unknown if this version can't read the spec."""
    try:
        spec = parse_spec(ReplayJobSpec, body)
    except InvalidSpecError as error:
        print_note(f"{key_of(body)} can't be read by this version: {error}")
        return {"group": None, "sources": None, "targets": None}
    if spec.mode is Mode.REWIND:
        return {"group": spec.rewind.group, "sources": [], "targets": []}
    dead_letter_topic = status_of(body).get("sourceTopic")
    sources = [dead_letter_topic] if dead_letter_topic else spec.sources
    return {"group": spec.source.dead_letters_of, "sources": sources, "targets": spec.targets}


def _count_dismissed(body: Body) -> int | None:
    """The offsets that a ReplayJob has given up, some of which may have no record; None unless it has done so."""
    status = status_of(body)
    if body["spec"].get("mode") != Mode.DISMISS or status.get("phase") != ReplayPhase.COMPLETED:
        return None
    offsets: int | None = (status.get("plan") or {}).get("offsets")
    return offsets


def _list_cells(row: dict[str, Any], body: Body, *, with_namespace: bool) -> tuple[str | None, ...]:
    name = f"{row['namespace']}/{row['name']}" if with_namespace else row["name"]
    mode = f"{row['mode']} (dry run)" if row["dryRun"] else row["mode"]
    source = f"group {row['group']}" if row["group"] else _join_topics(row["sources"])
    phase = row["phase"]
    if row["mode"] == Mode.REWIND and row["group"]:  # it has no group if this version can't read it
        from sluice.cli.replay.watch import name_phase  # loads the models of the status, which only a Rewind needs

        phase = name_phase(parse(body, to_act=False))
    if row["percent"] not in (None, 100):
        phase += f" ({row['percent']}%)"
    records = "-" if row["records"] is None else f"{row['records']:,}"
    if (dismissed := _count_dismissed(body)) is not None:
        records = f"at most {dismissed:,}" if dismissed else "0"
    return name, row["created"], mode, source, _join_topics(row["targets"]), phase, records, row["requestedBy"]


def _join_topics(topics: list[str] | None) -> str | None:
    if topics is None:
        return None
    return join_some(topics) if topics else "-"
