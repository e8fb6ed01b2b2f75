"""``group dismiss``: show which waiting dead letters would be given up, ask, and give up exactly those."""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

import typer

from sluice.api.base import API_VERSION
from sluice.api.objects import ReplayJob, cluster_key
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_positions import MOST_POSITIONS, DeadLetterPosition
from sluice.api.replay_range import From
from sluice.api.replay_spec import Mode
from sluice.cli.group_redrive import print_tail_commands
from sluice.cli.group_replay import find_group, find_refusal, follow_replay, place_job, print_refusal
from sluice.cli.kubernetes import get_resource, with_kubernetes
from sluice.cli.printing import format_output
from sluice.cli.redrive_trial import describe_none_waiting
from sluice.cli.replay.create import ReplayFlags
from sluice.cli.replay.plan_output import describe_after_phase, print_plan
from sluice.cli.replay.prompts import plan_dry_run
from sluice.cli.replay.replacement import create_or_replace
from sluice.cli.usage_errors_and_suggestions import fail, is_interactive, list_place_flags, print_failure
from sluice.kube.client import Kube
from sluice.plan.browse.position_ranges import parse_position_list
from sluice.plan.browse.positions import parse_position
from sluice.plan.replay.chosen_positions import collect_offsets, list_positions
from sluice.plan.text import format_count


@dataclass(frozen=True, kw_only=True)
class DismissalRequest:
    """A dismissal of a ConsumerGroup's dead letters. ``flags`` have its name and its cluster, as commands print it."""

    flags: ReplayFlags
    namespace: str
    cluster_ref: Mapping[str, Any]
    group: str
    topic: str
    positions: Sequence[DeadLetterPosition] = ()

    def build_manifest(self, ends: Mapping[int, int]) -> dict[str, Any]:
        """The ReplayJob that gives up the ``positions``, or the dead letters before ``ends``, or else all that wait."""
        source = {"deadLettersOf": self.group, **self._build_choice(ends)}
        accepted = {"accept": sorted({risk.value for risk in self.flags.accept})} if self.flags.accept else {}
        return {
            "apiVersion": API_VERSION,
            "kind": "ReplayJob",
            "metadata": {"name": self.flags.name, "namespace": self.namespace},
            "spec": {"clusterRef": self.cluster_ref, "mode": Mode.DISMISS.value, "source": source, **accepted},
        }

    def _build_choice(self, ends: Mapping[int, int]) -> dict[str, Any]:
        if self.positions:
            return {"positions": [position.manifest() for position in self.positions]}
        chosen: dict[str, Any] = {"from": {"at": From.WAITING.value}}
        if ends:
            chosen["partitions"] = sorted(ends)
            chosen["overrides"] = [{"partition": number, "to": {"offset": end}} for number, end in sorted(ends.items())]
        return {"range": chosen}


@with_kubernetes
async def fill_in_dismissal(kube: Kube, name: str, flags: ReplayFlags, namespace: str) -> DismissalRequest:
    """Look up the cluster and the dead-letter topic of a ConsumerGroup."""
    group = await find_group(kube, namespace, name, None) or await get_resource(kube, "ConsumerGroup", namespace, name)
    if group.spec.dead_letters is None:
        fail(f"{group.key} has no spec.deadLetters, so no dead letters are waiting for it")
    flags = place_job(flags, group.name, "dismiss", cluster_key(group.spec.cluster_ref, namespace), namespace)
    return DismissalRequest(
        flags=flags,
        namespace=namespace,
        cluster_ref=group.spec.cluster_ref.manifest(),
        group=group.name,
        topic=group.spec.dead_letters.topic,
    )


def run_dismiss(
    request: DismissalRequest,
    only: Sequence[str],
    through: Sequence[str],
    output: str | None,
    context: str | None,
    *,
    yes: bool,
) -> int:
    """Print the manifest or the plan, or give up the dead letters; return the exit code."""
    if only and through:
        fail("set only one of --only and --through. To include the first dead letters, use a range: --only 0:0-41", 2)
    request = replace(request, positions=_parse_positions(only, request.topic))
    asked = _parse_ends(through, request.topic)
    is_part = bool(only or through)
    if output is not None:
        manifest = request.build_manifest(asked)
        if request.flags.dry_run:
            manifest["spec"]["dryRun"] = True
        print(format_output(manifest, output))
        return 0
    trial = _try_dismissal(request.build_manifest(asked), request.namespace, context)
    if (why := find_refusal(trial)) is not None:
        return print_refusal(why)
    if (plan := trial.status.plan) is None:
        return print_failure(f"nothing was changed, because there is no plan yet: {describe_after_phase(trial)}")
    _require_dead_letters(plan, asked, request.topic)
    if not plan.offsets:
        typer.echo(
            "those dead letters are no longer waiting" if is_part else describe_none_waiting(plan, request.topic)
        )
        return 0
    print_plan(trial)
    where = shlex.join(list_place_flags(request.namespace, context))
    print_tail_commands(plan, request.topic, f"--cluster {request.flags.cluster} {where}", is_part=is_part)
    if request.flags.dry_run:
        return 0
    if not yes and not _confirm(plan):
        return 1
    # Dead letters that have arrived since the plan was shown continue to wait.
    shown = {part.partition: part.end for part in plan.partitions if part.start < part.end}
    _create(request.build_manifest(shown), request.namespace, context)
    return follow_replay(request.flags.name, request.namespace, context)


def _parse_positions(only: Sequence[str], topic: str) -> list[DeadLetterPosition]:
    """The positions in ``--only``, with those that follow each other joined into ranges."""
    try:
        typed = [position for text in only for position in parse_position_list(text, topic)]
    except ValueError as error:
        fail(f"--only isn't valid, because {error}", 2)
    positions = list_positions(collect_offsets(typed))
    if len(positions) > MOST_POSITIONS:
        fail(
            f"--only has {len(positions):,} separate positions and ranges, and one command accepts at most "
            f"{MOST_POSITIONS:,}: divide them among several commands",
            2,
        )
    return positions


def _parse_ends(through: Sequence[str], topic: str) -> dict[int, int]:
    """For each partition that ``--through`` names, the offset after its last dead letter that is given up."""
    ends: dict[int, int] = {}
    for text in through:
        position = parse_position(text)
        if position is None:
            fail(f"--through {text} isn't valid: use PARTITION:OFFSET as topic tail prints it, such as 0:41", 2)
        if position.topic not in (None, topic):
            fail(f"--through {text} is in topic {position.topic}: use the position of the dead letter in {topic}", 2)
        ends[position.partition] = max(position.offset + 1, ends.get(position.partition, 0))
    return ends


def _require_dead_letters(plan: ReplayPlan, asked: Mapping[int, int], topic: str) -> None:
    """End the command if a position is beyond its partition's end. A slip shouldn't give up the whole partition."""
    for part in plan.partitions:
        end = asked.get(part.partition, 0)
        if part.end < end:
            fail(f"nothing was changed: {topic} has no dead letter at {part.partition}:{end - 1}. Correct --through")


def _confirm(plan: ReplayPlan) -> bool:
    letters = f"at most {format_count(plan.offsets, 'dead letter')}"
    if is_interactive():
        return typer.confirm(f"Give up {letters}?", err=True)
    typer.echo(f"nothing was changed. To give up {letters}, add --yes", err=True)
    return False


@with_kubernetes
async def _try_dismissal(kube: Kube, manifest: Mapping[str, Any], _namespace: str) -> ReplayJob:
    return await plan_dry_run(kube, manifest)


@with_kubernetes
async def _create(kube: Kube, manifest: Mapping[str, Any], _namespace: str) -> None:
    await create_or_replace(kube, manifest)
