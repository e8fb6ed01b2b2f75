"""The records by which an external Kafka remembers a revocation, after the User is deleted or restored."""

from dataclasses import replace

from sluice.api.objects import User
from sluice.api.reasons import Reason
from sluice.engine.runtime.reconciler import Context
from sluice.engine.user.acls_and_quotas import record_revocation
from sluice.engine.user.step_values import UserWork
from sluice.journal.audit_entries import AuditFact
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.plan.user.acl_and_quota_changes import ObservedUser, user_name
from sluice.plan.user.login_names import revocations_in_audit


async def record_in_acl(context: Context, admin: KafkaAdmin, user: User, observed: ObservedUser, login: str) -> None:
    """Record that only ``login`` remains valid, if Kafka has ACLs. A refusal must not stop the revocation."""
    if observed.acls is None:
        return
    try:
        await record_revocation(admin, user_name(user), observed, login, context.clock(), external=True)
    except KafkaError as error:
        if not error.may_last:
            raise
        message = f"Sluice can't record the revocation in an ACL, so only the audit log will have it: {error.message}"
        context.events.publish(user, "Warning", Reason.PASSWORD_REVOKED, message)


async def recall_audited_revocation(work: UserWork) -> None:
    """Step: before a Secret brings a deleted principal back, look in the audit log for a revocation without an ACL.

    Kafka may have no authorizer, may have been restored from an archive, or an earlier release wrote no ACL.
    """
    scan, observed = work.scan, work.observed
    if scan.cluster.spec.external is None or observed.traces or observed.revocations or work.secret.body is None:
        return
    async with scan.audit_lock:
        if scan.audited_revocations is None:
            try:
                facts = await work.context.audit.read(scan.admin, [AuditFact.LOGINS_REVOKED])
            except KafkaError as error:
                if not error.may_last:
                    raise
                facts = []  # Users don't require access to the audit log
            scan.audited_revocations = revocations_in_audit(facts)
    if (last := scan.audited_revocations.get(user_name(work.user))) is not None:
        work.observed = replace(observed, revocations=[last])
