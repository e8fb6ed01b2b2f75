"""ACLs, SCRAM credentials and quotas of principals."""

import asyncio
import hashlib
import logging
import os
from collections.abc import Collection, Mapping, Sequence
from functools import cached_property
from itertools import batched
from typing import Any, Final
from urllib.parse import unquote

from kafka.protocol.admin import (
    AlterUserScramCredentialsRequest,
    CreateAclsRequest,
    DeleteAclsRequest,
    DescribeAclsRequest,
    DescribeQuorumRequest,
    DescribeUserScramCredentialsRequest,
)
from kafka.protocol.admin.client_quotas import AlterClientQuotasRequest, DescribeClientQuotasRequest

from sluice.concurrent_tasks import iterate_cooperatively
from sluice.kafka.admin.requests import NAMES_PER_REQUEST, RequestChannel
from sluice.kafka.errors import KafkaError, KafkaUnreachableError, check_error_code, code_name, error_of
from sluice.kafka.request_batching import RequestBatcher
from sluice.plan.kafka_types import AclBinding
from sluice.plan.text import join_some

logger = logging.getLogger(__name__)

ANY: Final = 1
"""``ANY`` in each enumeration of an ACL filter."""
RESOURCES: Final = {"Topic": 2, "Group": 3, "Cluster": 4, "TransactionalId": 5, "DelegationToken": 6, "User": 7}
PATTERNS: Final = {"Literal": 3, "Prefixed": 4}
OPERATIONS: Final = {
    "All": 2,
    "Read": 3,
    "Write": 4,
    "Create": 5,
    "Delete": 6,
    "Alter": 7,
    "Describe": 8,
    "ClusterAction": 9,
    "DescribeConfigs": 10,
    "AlterConfigs": 11,
    "IdempotentWrite": 12,
    "CreateTokens": 13,
    "DescribeTokens": 14,
    "TwoPhaseCommit": 15,
}
PERMISSIONS: Final = {"Deny": 2, "Allow": 3}
_RESOURCE_WORDS, _PATTERN_WORDS, _OPERATION_WORDS, _PERMISSION_WORDS = (
    {number: word for word, number in numbers.items()} for numbers in (RESOURCES, PATTERNS, OPERATIONS, PERMISSIONS)
)

SCRAM_MECHANISMS: Final = {"SCRAM-SHA-256": 1, "SCRAM-SHA-512": 2}
MATCH_EXACT: Final = 0
MATCH_DEFAULT: Final = 1
MATCH_ANY_NAMED: Final = 2
PROPAGATION_SECONDS: Final = 3.0
"""Longest wait for brokers with ZooKeeper to know a change of ACLs: a revocation makes several, one after the other."""
_PAUSE_SECONDS: Final = 0.05
_LONGEST_PAUSE_SECONDS: Final = 0.4
_ASKED_SINGLY: Final = 10
"""For more principals than this, one request for all ACLs replaces a request for each."""


class SecurityAdmin(RequestChannel):
    """ACLs, password credentials and quotas of principals.

    A Kafka without the request that describes passwords, or quotas, is said to have none.
    """

    async def describe_acls(
        self, principal: str | None = None, *, node: int | None = None, name: str | None = None
    ) -> set[AclBinding]:
        """ACLs of a principal (``User:alice``), or all; kinds that have no word here yet use Kafka's numbers.

        ``node``: the broker to ask; by default, any. ``name``: only the ACLs of resources with that name.

        Raises:
            KafkaRefusedError: with a code of `NO_ACLS`: the cluster has no authorizer, or no such request.
        """
        request = DescribeAclsRequest(
            resource_type_filter=ANY,
            resource_name_filter=name,
            pattern_type_filter=ANY,
            principal_filter=principal,
            host_filter=None,
            operation=ANY,
            permission_type=ANY,
        )
        response = await self.read(request, "ACLs", node=node)
        check_error_code(response.error_code, "ACLs", response.error_message)
        bindings = (_binding(resource, acl) for resource in response.resources for acl in resource.acls)
        return {binding async for binding in iterate_cooperatively(bindings, at_once=2_000)}

    async def create_acls(self, bindings: Sequence[AclBinding]) -> None:
        """Make ACLs; those that exist already are no error."""
        await self._creations(bindings)

    async def delete_acls(self, bindings: Sequence[AclBinding]) -> None:
        """Delete exactly these ACLs; those that are gone already are no error."""
        await self._deletions(bindings)

    async def delete_acls_of(self, *principals: str) -> None:
        """Delete every ACL of principals (``User:alice``)."""
        await self._deletions(principals)

    @cached_property
    def _creations(self) -> RequestBatcher[AclBinding]:
        return RequestBatcher(self._create_acls, about=lambda acl: acl)

    @cached_property
    def _deletions(self) -> RequestBatcher[AclBinding | str]:
        return RequestBatcher(self._delete_acls, about=lambda acl: acl)

    async def _create_acls(self, bindings: Sequence[AclBinding]) -> list[Exception | None]:
        creation = CreateAclsRequest.AclCreation
        request = CreateAclsRequest(
            creations=[
                creation(
                    resource_type=_number(RESOURCES, acl.resource),
                    resource_name=acl.name,
                    resource_pattern_type=_number(PATTERNS, acl.pattern),
                    principal=acl.principal,
                    host=acl.host,
                    operation=_number(OPERATIONS, acl.operation),
                    permission_type=_number(PERMISSIONS, acl.permission),
                )
                for acl in bindings
            ]
        )
        response = await self.write(request, f"create {_name_acls(bindings)}")
        errors: list[Exception | None] = [
            error_of(result.error_code, f"ACL {describe_acl(acl)}", result.error_message)
            for acl, result in zip(bindings, response.results, strict=True)
        ]
        await self._keep_order(created={acl for acl, error in zip(bindings, errors, strict=True) if error is None})
        return errors

    async def _delete_acls(self, which: Sequence[AclBinding | str]) -> list[Exception | None]:
        what = f"delete {_name_acls(which)}"
        response = await self.write(DeleteAclsRequest(filters=list(map(_filter, which))), what)
        matched = (acl for result in response.filter_results for acl in result.matching_acls)
        await self._keep_order(deleted={_binding(acl, acl) for acl in matched if not acl.error_code})
        return [
            _find_deletion_error(asked, result) for asked, result in zip(which, response.filter_results, strict=True)
        ]

    @cached_property
    def unconfirmed(self) -> set[str]:
        """Principals whose ACL changes a broker hasn't confirmed yet. `explain_late_brokers` removes them."""
        return set()

    async def explain_late_brokers(self, principals: Collection[str]) -> str | None:
        """With ZooKeeper, say why brokers may disagree on these principals' ACLs; None if all agree."""
        if await self._has_kraft():
            return None
        nodes = sorted(await self.broker_ids())
        for principal in sorted(principals):
            try:
                async with asyncio.timeout(PROPAGATION_SECONDS):
                    answers = await asyncio.gather(*(self.describe_acls(principal, node=node) for node in nodes))
            except TimeoutError, KafkaUnreachableError:
                await self.refresh_brokers()  # one that has died isn't asked the next time
                return f"a broker didn't respond when Sluice checked whether it has the current ACLs of {principal}"
            if others := [node for node, acls in zip(nodes, answers, strict=True) if acls != answers[0]]:
                return (
                    f"brokers {nodes[0]} and {others[0]} have different ACLs for {principal} (check their connections"
                    " to ZooKeeper)"
                )
        self.unconfirmed.difference_update(principals)
        return None

    async def _has_kraft(self) -> bool:
        return await self.offers(DescribeQuorumRequest)  # only KRaft has a quorum

    async def _keep_order(self, *, created: Collection[AclBinding] = (), deleted: Collection[AclBinding] = ()) -> None:
        """With ZooKeeper, wait until each broker knows these changes, so that no later change overtakes them.

        KRaft's brokers apply all changes in one order. With ZooKeeper, literal and prefixed ACLs reach a broker by
        separate ways, and the ACLs of one request in any order.
        """
        changes = dict.fromkeys(created, True) | dict.fromkeys(deleted, False)
        if not changes or await self._has_kraft():
            return
        await asyncio.gather(*(self._wait_for_acls(node, changes) for node in await self.broker_ids()))

    async def _wait_for_acls(self, node: int, changes: Mapping[AclBinding, bool]) -> None:
        """Wait until a broker has the ACLs that map to True, and lacks the others. Warn if it stays behind."""
        pause = _PAUSE_SECONDS
        try:
            async with asyncio.timeout(PROPAGATION_SECONDS):
                while changes := await self._find_unknown_changes(node, changes):
                    await asyncio.sleep(pause)  # Kafka has no watch for this
                    pause = min(2 * pause, _LONGEST_PAUSE_SECONDS)
        except (TimeoutError, KafkaError) as error:
            self.unconfirmed.update(acl.principal for acl in changes)
            logger.warning(
                "broker %d may not have received the changed ACLs of %s yet (%s). Sluice continues anyway, so this"
                " broker may apply later changes first, and wrongly allow or refuse requests until it has caught up."
                " Check its connection to ZooKeeper",
                node,
                join_some(sorted({acl.principal for acl in changes})),
                str(error) or f"it hasn't confirmed them in {PROPAGATION_SECONDS:g} s",
            )

    async def _find_unknown_changes(self, node: int, changes: Mapping[AclBinding, bool]) -> dict[AclBinding, bool]:
        principals = sorted({acl.principal for acl in changes})
        known: set[AclBinding] = set()
        for principal in principals if len(principals) <= _ASKED_SINGLY else [None]:
            known |= await self.describe_acls(principal, node=node)
        return {acl: exists for acl, exists in changes.items() if (acl in known) != exists}

    async def describe_scram(self, users: Sequence[str]) -> dict[str, frozenset[str]]:
        """Mechanisms for which each user has a password; users without any are left out."""
        return {user: frozenset(passwords) for user, passwords in (await self.describe_passwords(users)).items()}

    async def describe_passwords(self, users: Sequence[str], *, node: int | None = None) -> dict[str, dict[str, int]]:
        """SCRAM iterations of each user with a password, by mechanism. ``node`` is the broker to ask."""
        return await self._describe_scram(users, node) if users else {}

    async def describe_scram_of(self, prefix: str) -> dict[str, frozenset[str]]:
        """The SCRAM mechanisms of each user whose name begins with ``prefix``."""
        by_user = await self.all_passwords()
        return {user: frozenset(passwords) for user, passwords in by_user.items() if user.startswith(prefix)}

    async def all_passwords(self) -> dict[str, dict[str, int]]:
        """SCRAM iterations of every user with a password, by mechanism."""
        listed = await self._describe_scram(None)
        # Some versions list names as ZooKeeper has them: a%40b for a@b. Asked by name, all tell which user exists.
        encoded = {name for name in listed if unquote(name) != name}
        by_user = {name: passwords for name, passwords in listed.items() if name not in encoded}
        for names in batched(sorted(encoded | set(map(unquote, encoded))), NAMES_PER_REQUEST, strict=False):
            by_user |= await self._describe_scram(names)
        return by_user

    async def _describe_scram(self, users: Sequence[str] | None, node: int | None = None) -> dict[str, dict[str, int]]:
        if not await self.offers(DescribeUserScramCredentialsRequest):
            return {}
        name = DescribeUserScramCredentialsRequest.UserName
        named = None if users is None else [name(name=user) for user in users]
        request = DescribeUserScramCredentialsRequest(users=named)
        response = await self.read(request, "SCRAM credentials", node=node)
        check_error_code(response.error_code, "SCRAM credentials", response.error_message)
        mechanisms = {number: mechanism for mechanism, number in SCRAM_MECHANISMS.items()}
        by_user: dict[str, dict[str, int]] = {}
        for result in response.results:
            if result.error_code:
                if code_name(result.error_code) == "RESOURCE_NOT_FOUND":
                    continue
                check_error_code(result.error_code, f"SCRAM credentials of {result.user}", result.error_message)
            by_user[result.user] = {
                mechanisms[info.mechanism]: info.iterations
                for info in result.credential_infos
                if info.mechanism in mechanisms
            }
        return by_user

    async def upsert_scram(
        self, user: str, password: str, mechanism: str = "SCRAM-SHA-512", iterations: int | None = None
    ) -> None:
        """Set a user's password. Only the salted hash (RFC 5802) leaves this process."""
        from sluice.plan.user.scram import iterations_for  # late: it loads all kinds' models, which workers do without

        salt, iterations = os.urandom(24), iterations or iterations_for(user)
        digest = {"SCRAM-SHA-256": "sha256", "SCRAM-SHA-512": "sha512"}[mechanism]
        # In a thread: it takes milliseconds, and many users may get a password at the same moment.
        salted = await asyncio.to_thread(hashlib.pbkdf2_hmac, digest, password.encode(), salt, iterations)
        upsertion = AlterUserScramCredentialsRequest.ScramCredentialUpsertion(
            name=user,
            mechanism=SCRAM_MECHANISMS[mechanism],
            iterations=iterations,
            salt=salt,
            salted_password=salted,
        )
        await self._passwords([upsertion])

    async def delete_scram(self, user: str, mechanisms: Sequence[str]) -> None:
        """Delete a user's passwords; one that is gone already is no error."""
        deletion = AlterUserScramCredentialsRequest.ScramCredentialDeletion
        await self._passwords([deletion(name=user, mechanism=SCRAM_MECHANISMS[kind]) for kind in mechanisms])

    @cached_property
    def _passwords(self) -> RequestBatcher[Any]:
        return RequestBatcher(self._alter_scram, about=lambda change: change.name)  # a request may name a user once

    async def _alter_scram(self, changes: Sequence[Any]) -> list[Exception | None]:
        deletion = AlterUserScramCredentialsRequest.ScramCredentialDeletion
        deletions = [change for change in changes if isinstance(change, deletion)]
        upsertions = [change for change in changes if not isinstance(change, deletion)]
        request = AlterUserScramCredentialsRequest(deletions=deletions, upsertions=upsertions)
        response = await self.write(request, "SCRAM credentials")
        errors = {
            result.user: error_of(result.error_code, f"SCRAM credentials of {result.user}", result.error_message)
            for result in response.results
            if result.error_code and code_name(result.error_code) != "RESOURCE_NOT_FOUND"
        }
        return [errors.get(change.name) for change in changes]

    async def describe_user_quotas(self, users: Sequence[str]) -> dict[str, dict[str, float]]:
        """Quotas of users whatever the client id, such as ``producer_byte_rate``; users without any are left out."""
        component = DescribeClientQuotasRequest.ComponentData
        single = len(users) == 1
        which = component(
            entity_type="user",
            match_type=MATCH_EXACT if single else MATCH_ANY_NAMED,
            match=users[0] if single else None,
        )
        quotas = {
            entry.entity[0].entity_name: {value.key: value.value for value in entry.values}
            for entry in await self.list_quota_entries([which], strict=True)
        }
        return {user: quotas[user] for user in users if user in quotas}

    async def list_quota_entries(self, components: Sequence[Any], *, strict: bool) -> Sequence[Any]:
        """The quotas that match a filter, as Kafka's protocol has them."""
        if not await self.offers(DescribeClientQuotasRequest):
            return ()
        response = await self.read(DescribeClientQuotasRequest(components=list(components), strict=strict), "quotas")
        check_error_code(response.error_code, "quotas", response.error_message)
        return response.entries or ()

    async def describe_default_quotas(self) -> dict[str, float]:
        """Quotas of users that have none of their own."""
        default = DescribeClientQuotasRequest.ComponentData(entity_type="user", match_type=MATCH_DEFAULT, match=None)
        entries = await self.list_quota_entries([default], strict=True)
        return {value.key: value.value for entry in entries for value in entry.values}

    async def alter_user_quotas(self, user: str, changes: Mapping[str, float | None]) -> None:
        """Set quotas of a user, or remove them (None)."""
        await self._quotas([(user, changes)])

    async def describe_client_quotas(self, user: str | None) -> dict[str | None, dict[str, float]]:
        """Quotas of a user with single client ids, by client id; None is the default user, and the default id."""
        match = MATCH_DEFAULT if user is None else MATCH_EXACT
        component = DescribeClientQuotasRequest.ComponentData(entity_type="user", match_type=match, match=user)
        return {
            part.entity_name: {value.key: value.value for value in entry.values}
            for entry in await self.list_quota_entries([component], strict=False)
            for part in entry.entity
            if part.entity_type == "client-id"
        }

    async def alter_client_quotas(self, user: str, changes: Mapping[str | None, Mapping[str, float | None]]) -> None:
        """Set or remove quotas of a user with single client ids."""
        if changes:
            entries = [_quota_entry({"user": user, "client-id": client}, of) for client, of in changes.items()]
            response = await self.write(AlterClientQuotasRequest(entries=entries, validate_only=False), "quotas")
            for result in response.entries:
                check_error_code(result.error_code, f"quotas of {user}", result.error_message)

    @cached_property
    def _quotas(self) -> RequestBatcher[tuple[str, Mapping[str, float | None]]]:
        return RequestBatcher(self._alter_quotas, about=lambda change: change[0])

    async def _alter_quotas(self, changes: Sequence[tuple[str, Mapping[str, float | None]]]) -> list[Exception | None]:
        entries = [_quota_entry({"user": user}, wanted) for user, wanted in changes]
        response = await self.write(AlterClientQuotasRequest(entries=entries, validate_only=False), "quotas")
        errors = {
            (user := result.entity[0].entity_name): error_of(
                result.error_code, f"quotas of {user}", result.error_message
            )
            for result in response.entries
        }
        return [errors.get(user) for user, _ in changes]


def _quota_entry(entity: Mapping[str, str | None], changes: Mapping[str, float | None]) -> Any:
    entry = AlterClientQuotasRequest.EntryData
    return entry(
        entity=[entry.EntityData(entity_type=type_, entity_name=name) for type_, name in entity.items()],
        ops=[entry.OpData(key=key, value=float(value or 0), remove=value is None) for key, value in changes.items()],
    )


def _filter(which: AclBinding | str) -> Any:
    """The filter for one ACL, or for all of a principal."""
    if isinstance(which, str):
        return DeleteAclsRequest.DeleteAclsFilter(
            resource_type_filter=ANY,
            resource_name_filter=None,
            pattern_type_filter=ANY,
            principal_filter=which,
            host_filter=None,
            operation=ANY,
            permission_type=ANY,
        )
    return DeleteAclsRequest.DeleteAclsFilter(
        resource_type_filter=_number(RESOURCES, which.resource),
        resource_name_filter=which.name,
        pattern_type_filter=_number(PATTERNS, which.pattern),
        principal_filter=which.principal,
        host_filter=which.host,
        operation=_number(OPERATIONS, which.operation),
        permission_type=_number(PERMISSIONS, which.permission),
    )


def _find_deletion_error(asked: AclBinding | str, result: Any) -> Exception | None:
    """The error of a filter, or otherwise the first error of an ACL that it has matched."""
    for part in (result, *result.matching_acls):
        if error := error_of(part.error_code, f"delete {_name_acls([asked])}", part.error_message):
            return error
    return None


def _name_acls(which: Sequence[AclBinding | str]) -> str:
    """The first of these ACLs, or of these principals' ACLs, and how many follow."""
    first = f"the ACLs of {which[0]}" if isinstance(which[0], str) else f"ACL {describe_acl(which[0])}"
    return first if len(which) == 1 else f"{first}, and {len(which) - 1:,} more"


def describe_acl(acl: AclBinding) -> str:
    """Format an ACL for a message."""
    return f"{acl.permission} {acl.operation} on {acl.resource} {acl.name} ({acl.pattern}) for {acl.principal}"


def _binding(resource: Any, acl: Any) -> AclBinding:
    return AclBinding(
        _word(_RESOURCE_WORDS, resource.resource_type),
        resource.resource_name,
        _word(_PATTERN_WORDS, resource.pattern_type),
        acl.principal,
        acl.host,
        _word(_OPERATION_WORDS, acl.operation),
        _word(_PERMISSION_WORDS, acl.permission_type),
    )


def _word(words: Mapping[int, str], number: int) -> str:
    return words.get(number) or str(number)


def _number(words: Mapping[str, int], word: str) -> int:
    return words[word] if word in words else int(word)
