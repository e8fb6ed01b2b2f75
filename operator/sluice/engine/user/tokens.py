"""Gives a User the subject of its tokens, and revokes them.

Tokens that end do so before the User's login and ACLs change, and a subject is given afterwards. So a previous holder
never meets new ACLs, nor a new holder previous ones. A User with tokens has a login too, for which nobody gets
credentials: it keeps older certificates for its name out, and its replacement confirms and records a revocation.
"""

import asyncio
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

from sluice.api.objects import User
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.finalizers import read_fresh
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.acls_and_quotas import release_subjects
from sluice.engine.user.logins import read_issued_login
from sluice.engine.user.step_values import UserWork
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.cluster.listeners.listener_choice import listener_for
from sluice.plan.problem import Problem
from sluice.plan.user import tokens
from sluice.plan.user.acl_and_quota_changes import user_name
from sluice.plan.user.tokens import PreparedSubject, SubjectClaim, cutoff_acl, state_in, subject_owner_acl

_AGAIN_SECONDS: Final = 30.0
"""Retry interval for a subject that another User has: no event announces that it becomes free."""


async def end_previous_tokens(work: UserWork) -> None:
    """Step: revoke tokens on request, and take away the subjects that the User must no longer have.

    A subject is the identity in a token, such as a ServiceAccount, which Kafka maps to the User's principal. The User
    claims one in its spec. This step only checks that claim, and stores the result in ``work.subject``. The later step
    `give_token_subject` creates the mapping.

    Raises:
        UserError, WaitingError: the User can't have its subject. Its login stays as it is, unless it is revoked.
    """
    if not work.credentials.manages_subjects:
        return
    cluster = work.scan.cluster
    owned_subjects = work.observed.subjects
    claim = _find_claim(work)
    if claim is None and not owned_subjects:
        return

    if isinstance(claim, SubjectClaim):
        prepared = await _assess_claim(work, claim)
    else:
        prepared = PreparedSubject(refused=claim)
    wanted_subjects = [prepared.claim.in_kafka] if prepared.claim and not prepared.refused else []

    revocation_request = _find_open_revocation(work)
    if revocation_request:
        prepared = await _carry_out_revocation(work, revocation_request, prepared, wanted_subjects)

    # A claim can have a problem just because the cluster's status was lost, so clients keep their access for now.
    if not isinstance(claim, Problem):
        await _release_other_subjects(work, owned_subjects, wanted_subjects)

    # A revocation has to replace the User's login first. In that case, `give_token_subject` raises the error later.
    must_replace_login = revocation_request and cluster.status.logins
    if prepared.refused is not None and not must_replace_login:
        raise _make_error(prepared.refused)
    work.subject = prepared


def _find_claim(work: UserWork) -> SubjectClaim | Problem | None:
    """Return the subject that the spec requests, or the problem with it; None if the User doesn't use tokens."""
    cluster = work.scan.cluster
    user = work.user
    secret_listener = work.secret.listener_in(cluster)
    default_listener = listener_for(cluster, user.spec.authentication, secret_listener)
    claim = tokens.claim_of(cluster, user, secret_listener, default_listener)
    if isinstance(claim, SubjectClaim):
        return tokens.issuer_change_problem(user, claim, work.observed.subjects) or claim
    return claim


def _find_open_revocation(work: UserWork) -> str | None:
    """The value of the User's revoke annotation, unless its status or its Secret shows that request as fulfilled."""
    issued = read_issued_login(work)
    return tokens.open_revocation(work.user, issued.revoke if issued else None)


async def _carry_out_revocation(
    work: UserWork, request: str, prepared: PreparedSubject, wanted_subjects: Collection[str]
) -> PreparedSubject:
    """Revoke the tokens that the ``request`` has yet to revoke, and return ``prepared`` with the new cutoff time."""
    subjects = tokens.subjects_to_revoke(work.user, request, work.observed.subjects, wanted_subjects)
    if not subjects:
        return prepared
    cutoff = await revoke_tokens(work.context, work.scan.admin, work.user, subjects, request)
    state = replace(prepared.state, cutoffs=[*prepared.state.cutoffs, cutoff])
    return replace(prepared, state=state)


async def _release_other_subjects(work: UserWork, owned: Collection[str], wanted: Collection[str]) -> None:
    user = work.user
    if unwanted := sorted(set(owned) - set(wanted)):
        await read_fresh(work.context, user)
        await release_subjects(work.scan.admin, user_name(user), unwanted)
    if not wanted and user.status.tokens is not None:
        await write_fields(work.context, user, {"tokens": None})


async def give_token_subject(work: UserWork) -> None:
    """Step: map the User's token subject to its principal. Raises the same errors as `end_previous_tokens`.

    Both the mapping and its cutoff are stored as ACLs. The cutoff is the Unix time before which tokens are rejected, or
    0 if all are accepted.
    """
    if work.subject.refused is not None:
        raise _make_error(work.subject.refused)
    claim = work.subject.claim
    state = work.subject.state
    user = work.user
    admin = work.scan.admin
    if claim is None:
        return
    subject = claim.in_kafka
    name = user_name(user)
    cutoff = tokens.cutoff_of(user, claim, state, work.context.clock())
    status = tokens.tokens_status(work.scan.cluster, claim, cutoff)
    if cutoff and cutoff not in state.cutoffs:
        await admin.create_acls([cutoff_acl(subject, cutoff)])
    if name not in state.holders:
        await read_fresh(work.context, user)
        await write_fields(work.context, user, {"tokens": status.manifest()})  # for `AccessRemoval`
        await admin.create_acls([subject_owner_acl(subject, name)])
        await work.scan.propagation.wait(subject_owner_acl(subject, name))
    if superseded := [cutoff_acl(subject, time) for time in state.cutoffs if time < cutoff]:
        await admin.delete_acls(superseded)
    work.status = work.status.model_copy(update={"tokens": status})


async def _assess_claim(work: UserWork, claim: SubjectClaim) -> PreparedSubject:
    cluster = work.scan.cluster
    user = work.user
    subject = claim.in_kafka
    name = user_name(user)
    state = expected = state_in(subject, await work.scan.admin.describe_acls(name=subject))
    if not state.holders and tokens.may_claim(cluster, user.namespace, claim):
        expected = replace(state, holders=[work.scan.claimed_subjects.setdefault(subject, name)])
    return PreparedSubject(claim, state, tokens.find_subject_problem(cluster, user, claim, expected))


async def revoke_tokens(context: Context, admin: KafkaAdmin, user: User, subjects: Sequence[str], asked: str) -> int:
    """Revoke all tokens of these subjects that were issued until now. Returns the cutoff in Unix seconds.

    A broker that confirms the end of the User's logins has this too, since it reads the metadata log in order.
    """
    now = context.clock()
    cutoff = tokens.revocation_cutoff(now)
    await read_fresh(context, user)
    await admin.create_acls([cutoff_acl(subject, cutoff) for subject in subjects])
    await write_fields(context, user, {"tokensRevoke": asked})
    # Pods may be replaced as soon as the revocation is reported, and their tokens have to count.
    await asyncio.sleep(min(cutoff - now.timestamp(), cutoff - context.clock().timestamp()))
    return cutoff


def _make_error(problem: Problem) -> Exception:
    return (WaitingError if problem.waiting else UserError)(problem.reason, problem.message, _AGAIN_SECONDS)
