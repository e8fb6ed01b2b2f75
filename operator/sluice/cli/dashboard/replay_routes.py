"""Replays in the dashboard: their list and their plans, and the requests that plan, start, approve and stop one."""

import asyncio
import secrets
import time
from collections.abc import Mapping
from functools import partial
from typing import Any, Final, Literal

from aiohttp import web

from sluice.api.base import API_VERSION, DRY_RUN_OF, REQUESTED_BY, ConditionType
from sluice.api.choices import ExpressionProblem
from sluice.api.objects import InvalidSpecError, ReplayJob, find_condition, parse
from sluice.api.reasons import Reason
from sluice.api.replay import ReplayPhase
from sluice.api.replay_progress import ProblemRecords
from sluice.api.replay_risks import Risk
from sluice.api.replay_spec import Mode
from sluice.browse.session import BrowseError
from sluice.cli.dashboard.object_routes import list_where_allowed
from sluice.cli.dashboard.plan_view import view_plan
from sluice.cli.dashboard.redrive_form import RedriveForm, build_redrive, judge_redrive
from sluice.cli.dashboard.replay_form import CopyForm, ObjectName, PageScope, RewindForm, build_manifest
from sluice.cli.dashboard.requests_and_responses import answer_with, read_form, reword_for_page
from sluice.cli.kubernetes import annotate_resource, new_request_token
from sluice.cli.plan_review import approval_annotation
from sluice.cli.printing import format_output
from sluice.cli.redrive_trial import try_redrive
from sluice.cli.replay.control import KIND, explain_needless_act, explain_refused_approval
from sluice.cli.replay.expression_error_output import explain_listing
from sluice.cli.replay.plan_output import describe_after_phase, describe_ready, list_refusing_warnings
from sluice.cli.replay.watch import describe_final_counts, describe_progress, is_replay_over, name_phase
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.plan.approval.approvers import read_approvals
from sluice.plan.replay.description.replay import describe_replay
from sluice.plan.replay.expression_report import describe_example
from sluice.plan.replay.position.expression_problems import describe_cause
from sluice.plan.replay.suspend_resume_cancel import ControlAct
from sluice.plan.text import format_count
from sluice.plan.warnings.stored_warnings import find_warnings
from sluice.plan.warnings.warning_codes import WarningCode

AnyJobForm = CopyForm | RewindForm | RedriveForm
_PLAN_SECONDS: Final = 45
_POLL_SECONDS: Final = 0.4
_TTL_SECONDS: Final = 60
"""Seconds after which the operator deletes a finished dry run that the dashboard couldn't delete any more."""


class ReplayNameForm(PageScope):
    """A ReplayJob, by its name."""

    name: ObjectName


class ReplayActForm(ReplayNameForm):
    """An act on the very ReplayJob, and the very plan, that the page shows."""

    uid: str
    act: Literal["approve", "suspend", "resume", "cancel", "undo"]
    plan: str = ""


class ReplayRoutes:
    """Answers the page's requests about ReplayJobs, with the person's kubeconfig."""

    def __init__(self, kube: Kube) -> None:
        self._kube = kube
        self._dry_runs: set[asyncio.Task[Any]] = set()

    async def close(self) -> None:
        """Wait until the dry runs of ended requests are deleted."""
        await asyncio.gather(*self._dry_runs, return_exceptions=True)

    def routes(self) -> list[web.RouteDef]:
        """The paths and their handlers."""
        return [
            web.get("/api/replays", self._list),
            web.get("/api/replay", self._show),
            web.post("/api/act", self._act),
            *(
                web.post(f"/api/{mode}{step}", handler)
                for mode in ("", "rewind/", "redrive/")
                for step, handler in (("manifest", self._write_manifest), ("plan", self._plan), ("start", self._start))
            ),
        ]

    async def _list(self, request: web.Request) -> web.Response:
        scope = await read_form(request, PageScope)
        bodies, notes = await list_where_allowed(self._kube, KIND, scope.namespace)
        replays = []
        everywhere = not notes
        for body in sorted(bodies, key=lambda body: body["metadata"]["creationTimestamp"], reverse=True):
            try:
                replays.append(_summarise(_parse_job(body)) | {"createdAt": body["metadata"]["creationTimestamp"]})
            except BrowseError as error:
                notes.append(str(error))
        return answer_with({"replays": replays, "everywhere": everywhere, "notes": notes})

    async def _show(self, request: web.Request) -> web.Response:
        form = await read_form(request, ReplayNameForm)
        body = await self._read(form.namespace, form.name)
        job = _parse_job(body)
        manifest = {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": job.name, "namespace": job.namespace}}
        return answer_with(_detail(job) | {"manifest": format_output(manifest | {"spec": body["spec"]}, "yaml")})

    async def _act(self, request: web.Request) -> web.Response:
        form = await read_form(request, ReplayActForm)
        job = _parse_job(await self._read(form.namespace, form.name))
        refusal: str | None
        if job.uid != form.uid:
            refusal = f"{job.name} was deleted and created again: read its plan, and try again"
            annotation = {}
        elif form.act == "approve":
            refusal = explain_refused_approval(job, form.plan)
            annotation = approval_annotation(job.annotations, form.plan, None)
        else:
            act = ControlAct(form.act)
            refusal = explain_needless_act(act, job)
            annotation = {act.annotation: new_request_token()}
        if refusal is not None:
            raise BrowseError(refusal)
        await annotate_resource(self._kube, job, annotation)
        return answer_with({"act": form.act})

    async def _build(self, form: AnyJobForm) -> dict[str, Any]:
        if isinstance(form, RedriveForm):
            return (await build_redrive(self._kube, form)).manifest
        return build_manifest(form)

    async def _write_manifest(self, request: web.Request) -> web.Response:
        form = await _read_job_form(request)
        return answer_with({"manifest": format_output(await self._build(form), "yaml"), "now": form.now.isoformat()})

    async def _plan(self, request: web.Request) -> web.Response:
        """The operator's own plan, from a dry run with the whole spec, so that it is refused where the replay would."""
        form = await _read_job_form(request)
        notes: list[str] = []
        run_dry = partial(self._try, notes=notes)
        verdict: dict[str, Any] = {}
        if isinstance(form, RedriveForm):
            redrive = await build_redrive(self._kube, form)
            job = await try_redrive(redrive.manifest, run_dry)
            if job.status.plan is not None and job.status.phase is ReplayPhase.PLANNED:
                verdict = judge_redrive(job.status.plan, redrive.topic)
        else:
            job = await run_dry(build_manifest(form))
        if job.status.phase is ReplayPhase.REFUSED and job.status.plan_hash is not None:
            risks = dict.fromkeys(warning.code.value for warning in list_refusing_warnings(job))
            verdict = {"refusal": reword_for_page(describe_after_phase(job)), "risks": list(risks)}
        elif job.status.phase is not ReplayPhase.PLANNED:
            raise BrowseError(". ".join([describe_ready(job), *notes]))
        stays_behind = job.status.rewind is not None and find_warnings(job.status.rewind, WarningCode.NOT_REACHED)
        if stays_behind and not job.spec.rewind.only_back:  # the page offers a box for each of these risks
            verdict["risks"] = [*verdict.get("risks", ()), Risk.RECORDS_SKIPPED.value]
        planned = view_plan(job) | verdict
        warnings = [warning | {"text": reword_for_page(warning["text"])} for warning in planned["warnings"]]
        return answer_with(planned | {"warnings": warnings, "notes": notes})

    async def _try(self, body: Mapping[str, Any], notes: list[str]) -> ReplayJob:
        """The last state of a dry run of this ReplayJob. If the dry run can't be deleted, ``notes`` gets a sentence."""
        await self._kube.create(body, dry_run=True)  # admission's refusals then have the replay's own name
        own_name = body["metadata"]["name"]
        name = f"{own_name[:40].rstrip('.-')}-look-{secrets.token_hex(3)}"
        metadata = body["metadata"] | {"name": name, "annotations": {DRY_RUN_OF: own_name}}
        spec = body["spec"] | {"dryRun": True, "ttlSecondsAfterFinished": _TTL_SECONDS}
        # In a task of its own: a cancelled creation might arrive after the deletion, and a cancelled deletion never.
        unwanted = asyncio.Event()
        dry_run = asyncio.create_task(self._run_dry({**body, "metadata": metadata, "spec": spec}, unwanted, notes))
        self._dry_runs.add(dry_run)
        dry_run.add_done_callback(self._forget_dry_run)
        try:
            return await asyncio.shield(dry_run)
        finally:
            unwanted.set()

    def _forget_dry_run(self, task: asyncio.Task[Any]) -> None:
        self._dry_runs.discard(task)
        if not task.cancelled():
            task.exception()  # the request reports it, unless the page has gone

    async def _run_dry(self, body: Mapping[str, Any], unwanted: asyncio.Event, notes: list[str]) -> ReplayJob:
        """Create a dry run, wait for its result, delete it, and return its last state.

        The wait also ends after `_PLAN_SECONDS`, or when ``unwanted`` is set because the request has ended. A failed
        deletion is added to ``notes``.
        """
        namespace = body["metadata"]["namespace"]
        name = body["metadata"]["name"]
        until = time.monotonic() + _PLAN_SECONDS
        try:
            job = _parse_job(await self._kube.create(body))
            while not (is_replay_over(job) or _is_blocked(job) or unwanted.is_set() or time.monotonic() >= until):
                await asyncio.sleep(_POLL_SECONDS)
                job = _parse_job(await self._read(namespace, name))
        finally:
            notes += await self._delete_dry_run(namespace, name)
        return job

    async def _delete_dry_run(self, namespace: str, name: str) -> list[str]:
        try:
            await self._kube.delete(API_VERSION, KIND, namespace, name)
        except KubeError as error:
            return [f"the dry run {name} couldn't be deleted ({error}): if it remains, delete it with kubectl"]
        return []

    async def _start(self, request: web.Request) -> web.Response:
        form = await _read_job_form(request)
        body = await self._build(form)
        if format_output(body, "yaml") != form.manifest:
            raise BrowseError("the replay would differ from the manifest on the screen: press Plan again")
        created = await self._kube.create(body)
        return answer_with({key: created["metadata"][key] for key in ("namespace", "name")})

    async def _read(self, namespace: str, name: str) -> Mapping[str, Any]:
        if (body := await self._kube.get(API_VERSION, KIND, namespace, name)) is None:
            raise BrowseError(f"ReplayJob {namespace}/{name} doesn't exist: choose one from the list of replays")
        return body


async def _read_job_form(request: web.Request) -> AnyJobForm:
    if request.path.startswith("/api/rewind/"):
        return await read_form(request, RewindForm)
    if request.path.startswith("/api/redrive/"):
        return await read_form(request, RedriveForm)
    return await read_form(request, CopyForm)


def _parse_job(body: Mapping[str, Any]) -> ReplayJob:
    try:
        return parse(body, to_act=False)
    except InvalidSpecError as error:
        name = "{namespace}/{name}".format_map(body["metadata"])
        raise BrowseError(f"ReplayJob {name} can't be read by this version: {error}") from error


def _is_blocked(job: ReplayJob) -> bool:
    """Whether the operator has named an obstacle, such as a missing topic, for which it would wait."""
    ready = find_condition(job, ConditionType.READY)
    return ready is not None and ready.status == "False" and ready.reason != Reason.PROGRESSING


def _summarise(job: ReplayJob) -> dict[str, Any]:
    progress = job.status.progress
    ready = find_condition(job, ConditionType.READY)
    return {
        "namespace": job.namespace,
        "name": job.name,
        "mode": job.spec.mode + (" (dry run)" if job.spec.dry_run else ""),
        "what": describe_replay(job).subject,
        "phase": name_phase(job),
        "message": ready.message if ready else describe_ready(job),
        "percent": progress and progress.percent,
        "records": _count_records(job),
        "requestedBy": job.annotations.get(REQUESTED_BY),
    }


def _count_records(job: ReplayJob) -> int | None:
    """The records that a replay has copied, or the offsets that a dismissal has given up."""
    status = job.status
    if job.spec.mode is Mode.DISMISS and status.phase is ReplayPhase.COMPLETED and status.plan is not None:
        return status.plan.offsets
    return None if status.progress is None else status.progress.records


def _describe_counts(job: ReplayJob) -> str:
    """The last line of ``replay watch``, without name and message, which the page shows in their own places."""
    if not is_replay_over(job):
        return describe_progress(job)
    counts = describe_final_counts(job)
    return "" if counts == job.status.phase else counts


def _describe_problem(problem: ProblemRecords) -> dict[str, str]:
    if problem.cause is ExpressionProblem.DIFFERENT_TYPES:
        text = f"in {format_count(problem.records, 'record')}, it compares values of different types"
    else:
        text = describe_cause(problem)
    return {"cause": problem.cause, "text": text, "example": describe_example(problem)}


def _detail(job: ReplayJob) -> dict[str, Any]:
    """A replay with its progress and its plan."""
    status = job.status
    recorded = [approval.user for approval in read_approvals(job.annotations) if approval.plan_hash == status.plan_hash]
    return {
        **_summarise(job),
        **view_plan(job),
        "uid": job.uid,
        "over": is_replay_over(job),
        "progress": _describe_counts(job),
        "listing": explain_listing(job, None),
        "problems": list(map(_describe_problem, status.progress.expression_problems or ())) if status.progress else [],
        "undoable": explain_needless_act(ControlAct.UNDO, job) is None and is_replay_over(job),
        "approvedBy": recorded,
    }
