"""Workers in Kubernetes: their Job, and the ConfigMaps with their plan and pace.

Users who may write ConfigMaps or Jobs in the namespace can create objects with these names, or replace them. So nothing
that is found is trusted: it is compared with what it has to be, and created again if it differs.
"""

from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.body import spec_of
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.engine.runtime.reconciler import Context
from sluice.engine.workers.pods import WorkerPods, list_worker_pods
from sluice.engine.workers.worker_set import WorkerPlan, WorkerSet
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.manifests.archive_reader_secrets import mount_archive_access, mount_grant
from sluice.manifests.workers import (
    PACE_FILE,
    PLAN_FILE,
    TEMPLATE,
    WorkerObjects,
    is_controlled_by,
    pace_config_map,
    plan_config_map,
    plan_digest_of,
    sha256,
    template_revision,
    with_default_resources,
    worker_job,
)
from sluice.plan.pod_start_problems import has_ended
from sluice.plan.text import format_count
from sluice.plan.workers.pods import JobState, advise_on_refusal, is_lost, runs_sidecar, worker_state
from sluice.worker.assignment import KafkaAccesses, has_compacted_targets

_CHECK_EVERY: Final = timedelta(seconds=10)
"""Kubelets take up to a minute or more to bring a changed ConfigMap to a running worker."""
_ATTEMPTS: Final = 3
_NEW_ROUTE: Final = "the listener, addresses or authentication that the workers use have changed"


async def find_worker_job(kube: Kube, objects: WorkerObjects) -> Mapping[str, Any] | None:
    """The workers' Job; None if there is none."""
    found: Mapping[str, Any] | None = await kube.get("batch/v1", "Job", objects.namespace, objects.job)
    return found


async def delete_worker_job(kube: Kube, objects: WorkerObjects) -> bool:
    """Delete the workers' Job and its pods; False if it wasn't there."""
    return await kube.delete("batch/v1", "Job", objects.namespace, objects.job)


async def delete_grant(kube: Kube, objects: WorkerObjects) -> None:
    """End the workers' access to an archive. URLs that they have already expire within minutes."""
    await kube.delete("v1", "Secret", objects.namespace, objects.grant)


async def suspend_worker_job(kube: Kube, objects: WorkerObjects, *, on: bool) -> None:
    """Suspend or resume the workers' Job."""
    found = await find_worker_job(kube, objects)
    if found is not None and bool(spec_of(found).get("suspend")) is not on:
        await _patch_job(kube, found, {"suspend": on})


async def has_running_sidecars(kube: Kube, objects: WorkerObjects) -> bool:
    """Whether a worker's pod would run on after its worker. Other pods end by themselves, and keep their logs."""
    found = await find_worker_job(kube, objects)
    pods = await list_worker_pods(kube, objects.namespace, found["metadata"]["name"]) if found is not None else ()
    return any(map(runs_sidecar, pods))


async def _patch_job(kube: Kube, found: Mapping[str, Any], spec: Mapping[str, Any]) -> None:
    meta = found["metadata"]
    await kube.patch(
        "batch/v1", "Job", meta["namespace"], meta["name"], {"metadata": {"uid": meta["uid"]}, "spec": spec}
    )


async def _delete(kube: Kube, version: str, kind: str, found: Mapping[str, Any]) -> None:
    """Delete this very object, and no later one of its name."""
    meta = found["metadata"]
    await kube.delete(version, kind, meta["namespace"], meta["name"], uid=meta["uid"])


@contextmanager
def explain_refusals() -> Iterator[None]:
    """Turn the refusal of a Job, ConfigMap or Secret of the workers into a WaitingError."""
    try:
        yield
    except KubeError as error:
        if not error.is_refusal:
            raise
        message = f"Kubernetes rejects an object that the workers need: {error}. {advise_on_refusal(str(error))}"
        raise WaitingError(Reason.WORKERS_NOT_STARTED, message) from error


class WorkerJobs:
    """Starts workers, observes them, and keeps their Job and their files as they have to be."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._checked: dict[tuple[Key, str], datetime] = {}
        self.pods = WorkerPods(context)

    def forget(self, key: Key) -> None:
        """Drop what is remembered about the workers of an owner that is deleted, or that starts them again."""
        for file in (PLAN_FILE, PACE_FILE):
            self._checked.pop((key, file), None)
        self.pods.forget(key)

    async def prepare(self, workers: WorkerSet) -> None:
        """Delete a Kubernetes Job that is there before the owner's first workers: Sluice hasn't created it."""
        objects = workers.objects
        if not workers.has_started and await delete_worker_job(self._context.kube, objects):
            message = (
                f"Job {objects.job} was deleted, because it existed before the {objects.noun} started and Sluice "
                "hadn't created it"
            )
            workers.publish_event(self._context, "Warning", message)

    async def start(self, workers: WorkerSet, plan: WorkerPlan) -> None:
        """Create the ConfigMap with this plan, and the Job whose workers carry it out."""
        await require_unchanged(self._context, workers.owner)
        settings = self._context.settings
        objects = workers.objects
        wanted = worker_job(
            objects,
            settings.operator_image,
            plan.shards,
            workers.backoff_limit,
            settings.image_pull_secrets,
            template=with_default_resources(workers.template, settings.worker_resources),
            program=plan.program,
            epoch=plan.epoch,
            across=len(workers.clusters) > 1,
            plan_digest=sha256(plan.assignment),
        )
        if workers.reads_archive:
            mount_grant(wanted, objects)
        if workers.opens_archive:
            mount_archive_access(wanted, objects)
        with explain_refusals():
            await self._create_plan(workers, plan)
            await self._context.kube.create_if_absent(wanted)
        self.pods.forget_delay(workers.owner.key)
        message = f"Job {objects.job} was created for {format_count(plan.shards, 'worker')}"
        workers.publish_event(self._context, "Normal", message)

    async def observe(self, workers: WorkerSet, plan: WorkerPlan) -> JobState:
        """The state of the workers, after deleting a Job that must be replaced. New workers would get ``plan``."""
        kube = self._context.kube
        objects = workers.objects
        found = await find_worker_job(kube, objects)
        if found is None:
            return JobState(exist=False)
        name = found["metadata"]["name"]
        if not is_controlled_by(found, objects.uid):
            await _delete(kube, "batch/v1", "Job", found)
            message = f"Job {name} was deleted, because it doesn't belong to this {objects.kind}"
            workers.publish_event(self._context, "Warning", message)
            return JobState(exist=False)
        state = worker_state(found, ())
        if state.failure is not None:
            return worker_state(found, await list_worker_pods(kube, objects.namespace, name))
        # Suspended workers read nothing, so their Job and their plan are checked when they are resumed.
        if plan.assignment:
            is_current = await self._check_template(workers, found) and await self._check_plan(workers, plan, found)
            if not is_current:
                return JobState(exist=False)
        if found["spec"].get("backoffLimit") != workers.backoff_limit:
            await _patch_job(kube, found, {"backoffLimit": workers.backoff_limit})
        return state if await self.pods.check(workers, found) else JobState(exist=False)

    async def read_accesses(self, workers: WorkerSet, epoch: int) -> KafkaAccesses | None:
        """The addresses and kinds of credentials in the workers' plan; None if they have no plan."""
        if not workers.has_started:  # a ConfigMap of that name would be somebody else's
            return None
        known = await self._context.kube.get("v1", "ConfigMap", workers.owner.namespace, workers.objects.plan(epoch))
        return KafkaAccesses.find_in(((known or {}).get("data") or {}).get(PLAN_FILE, ""))

    async def remove_for_new_route(self, workers: WorkerSet, epoch: int) -> None:
        """Delete the workers and then their plan, before their credentials are replaced by those of another route.

        Raises:
            WaitingError: pods still run. Their kubelets would give new pods the previous plan.
        """
        kube = self._context.kube
        objects = workers.objects
        await delete_worker_job(kube, objects)
        pods = await list_worker_pods(kube, objects.namespace, objects.job)
        if not all(has_ended(pod) or is_lost(pod, self._context.clock()) for pod in pods):
            raise WaitingError(
                Reason.PROGRESSING, f"{_NEW_ROUTE}; waiting for the old workers to stop", retry_after=2.0
            )
        await kube.delete("v1", "ConfigMap", objects.namespace, objects.plan(epoch))
        workers.publish_event(
            self._context, "Normal", f"{_NEW_ROUTE}, so new workers continue from the committed positions"
        )

    async def set_pace(self, workers: WorkerSet, pace: str) -> None:
        """Write the file with the workers' rate limits, which they read again while they run."""
        await self._context.kube.ensure(pace_config_map(workers.objects, pace))

    async def has_other_pace(self, workers: WorkerSet, pace: str) -> bool:
        """Whether the workers have rate limits, and these differ from ``pace``."""
        known = await self._context.kube.get("v1", "ConfigMap", workers.owner.namespace, workers.objects.pace)
        return known is not None and known.get("data") != {PACE_FILE: pace}

    async def restore_pace(self, workers: WorkerSet, pace: str, audit: Callable[[str, str], Awaitable[object]]) -> None:
        """Restore rate limits that somebody has deleted or edited in the ConfigMap.

        ``audit`` is called before an edit is undone, with a message and the edited ConfigMap's resource version.
        """
        if not self._is_due(workers.owner.key, PACE_FILE):
            return
        name = workers.objects.pace
        known = await self._context.kube.get("v1", "ConfigMap", workers.owner.namespace, name)
        if known is None:
            message = (
                f"ConfigMap {name}, which contains the workers' rate limits, was deleted, and Sluice has created it "
                "again"
            )
        elif known.get("data") != {PACE_FILE: pace}:
            message = (
                f"ConfigMap {name} was edited, and Sluice has reverted the edit. To change the rate limits, set "
                "spec.pace instead"
            )
            await audit(message, str(known["metadata"].get("resourceVersion", "")))
        else:
            return
        await self.set_pace(workers, pace)
        workers.publish_event(self._context, "Warning", message)

    async def _check_template(self, workers: WorkerSet, found: Mapping[str, Any]) -> bool:
        """Whether the Job ``found`` has the wanted pod template. That can't be changed, so otherwise it is deleted."""
        defaults = self._context.settings.worker_resources
        wanted = template_revision(with_default_resources(workers.template, defaults))
        if (found["metadata"].get("annotations") or {}).get(TEMPLATE) == wanted:
            return True
        await _delete(self._context.kube, "batch/v1", "Job", found)
        changed = "spec.template" if defaults is None else "spec.template or the Helm value replays.resources"
        message = f"{changed} was changed, so new workers continue from the committed positions"
        workers.publish_event(self._context, "Normal", message)
        return False

    async def _check_plan(self, workers: WorkerSet, plan: WorkerPlan, found: Mapping[str, Any]) -> bool:
        """Check that the workers' ConfigMap still contains their plan. Returns False if this has deleted their Job.

        The ConfigMap is compared with the digest in the Job ``found``, because another release may serialize the same
        plan differently. A missing or altered ConfigMap is created again if ``plan`` matches that digest. Otherwise,
        the workers are replaced.
        """
        if not self._is_due(workers.owner.key, PLAN_FILE):
            return True
        kube = self._context.kube
        name = workers.objects.plan(plan.epoch)
        known = await kube.get("v1", "ConfigMap", workers.owner.namespace, name)
        text = ((known or {}).get("data") or {}).get(PLAN_FILE)
        digest = plan_digest_of(found)
        # Jobs of a release that told no digest keep the plan that they began with.
        if text is None or (digest is not None and sha256(text) != digest):
            if digest not in (None, sha256(plan.assignment)):
                await _delete(kube, "batch/v1", "Job", found)
                message = (
                    f"the plan in ConfigMap {name} was deleted or changed, so new workers continue from the committed "
                    "positions"
                )
                workers.publish_event(self._context, "Warning", message)
                return False
            await self._create_plan(workers, plan)
        elif known is not None and has_compacted_targets(text) != has_compacted_targets(plan.assignment):
            # The target's own policy was changed.
            await _delete(kube, "batch/v1", "Job", found)
            await _delete(kube, "v1", "ConfigMap", known)
            message = (
                "the workers were replaced so that they follow the target's current cleanup.policy; the new workers "
                "continue from the committed positions"
            )
            workers.publish_event(self._context, "Normal", message)
            return False
        return True

    async def _create_plan(self, workers: WorkerSet, plan: WorkerPlan) -> None:
        """Create the ConfigMap with the plan. It is immutable, so another one of its name is deleted first."""
        kube = self._context.kube
        wanted = plan_config_map(workers.objects, plan.epoch, plan.assignment)
        name = wanted["metadata"]["name"]
        noun = workers.kind.noun
        for _ in range(_ATTEMPTS):
            known, created = await kube.create_if_absent(wanted)
            if created or all(known.get(part) == wanted.get(part) for part in ("data", "binaryData", "immutable")):
                return
            await _delete(kube, "v1", "ConfigMap", known)
            message = f"ConfigMap {name} didn't contain this {noun}'s plan, and was replaced"
            workers.publish_event(self._context, "Warning", message)
        message = (
            f"this {noun}'s workers need ConfigMap {name} for their plan, but another client keeps creating a "
            "ConfigMap with that name. Find that client in the ConfigMap's metadata.managedFields, and stop it"
        )
        raise WaitingError(Reason.INTERNAL_ERROR, message)

    def _is_due(self, key: Key, file: str) -> bool:
        now = self._context.clock()
        last = self._checked.get((key, file))
        if last is not None and abs(now - last) < _CHECK_EVERY:
            return False
        self._checked[key, file] = now
        return True
