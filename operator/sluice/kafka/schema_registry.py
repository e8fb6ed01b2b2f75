"""The client of a schema registry with Confluent's API. It has no request that deletes.

Registries rewrite texts, so the client never compares two: it asks the registry which version has a text.
"""

import asyncio
import json
import re
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from functools import lru_cache
from typing import Any, Final
from urllib.parse import quote

from yarl import URL

from sluice.api.schema import MAX_IMPORTS, MAX_VERSIONS
from sluice.http_requests import MIB, HttpFailure, HttpRequestError, ResponseTooLargeError, open_session, send_request
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.schema.subjects import list_direct_imports
from sluice.schema.schema_comments import remove_json_comments
from sluice.schema.schema_text_and_versions import SchemaText, SchemaVersion

REQUEST_SECONDS: Final = 5.0
_MOST_BYTES: Final = MIB
_MOST_CHARACTERS: Final = 10_000_000
"""Of all versions of a subject, with their references."""
_MOST_QUOTED: Final = 600
_OWN_RULES: Final = (
    ". The registry applies its own compatibility rules: make a change that they allow, or set schema.compatibility: "
    "None until this version is registered"
)
_SUBJECT: Final = re.compile(r"(?!/|(.*/)?\.+(/|$)).{1,300}")
"""Without the parts of a path that a proxy may resolve to another subject's."""
_MEDIA_TYPE: Final = "application/vnd.schemaregistry.v1+json"
_TYPES: Final = {"Avro": "AVRO", "JSONSchema": "JSON", "Protobuf": "PROTOBUF"}
_FORMATS: Final = {theirs: ours for ours, theirs in _TYPES.items()}
_ImportSubjects = tuple[tuple[str, str], ...]
"""The name of each import, with the subject that stores it."""

Send = Callable[[str, str, Any], Awaitable[tuple[int, Any]]]
"""Sends a method, a path and JSON or None. Returns the status, and the answer's JSON or None; raises for status 429."""
Reference = tuple[str, str, int]
"""An import's name, and its subject and version."""


class RegistryError(Exception):
    """A request to the registry has failed, and may succeed later. The text continues "the registry …"."""


class RegistryDownError(RegistryError):
    """No request to the registry can succeed at present."""


class RegistryBusyError(RegistryError):
    """The registry limits the rate of requests. ``seconds``: how long it asks its clients to wait, if it says so."""

    def __init__(self, seconds: float | None) -> None:
        super().__init__(
            "is limiting the rate of requests (status 429): raise its limit, or reduce the load from its other clients"
        )
        self.seconds = seconds


class RegistryRefusedError(RegistryError):
    """The registry refuses a request, or has something beyond Sluice's limits."""


@dataclass(frozen=True)
class RegistryAccess:
    """Address and credentials of a registry. ``authorization`` is the value of that header."""

    url: str
    authorization: str | None = field(default=None, repr=False)
    ca_pem: str | None = field(default=None, repr=False)
    cert_pem: str | None = field(default=None, repr=False)
    key_pem: str | None = field(default=None, repr=False)


@lru_cache(32)
def _make_tls(access: RegistryAccess) -> ssl.SSLContext:
    try:
        return ConnectionSettings(
            bootstrap_servers=(), tls=True, ca_pem=access.ca_pem, cert_pem=access.cert_pem, key_pem=access.key_pem
        ).ssl_context()
    except KafkaUnreachableError as error:
        raise RegistryDownError(f"can't be queried, because {error.message}") from None


def _parse_retry_after(headers: Mapping[str, str]) -> float | None:
    """The seconds in the header ``Retry-After``, which has a number or a date."""
    text = headers.get("Retry-After", "").strip()
    if re.fullmatch(r"[0-9]+(\.[0-9]+)?", text):
        return float(text)
    try:
        now = parsedate_to_datetime(headers["Date"]) if "Date" in headers else datetime.now(UTC)
        return max(0.0, (parsedate_to_datetime(text) - now).total_seconds())
    except TypeError, ValueError:
        return None


@asynccontextmanager
async def connect_by_http(access: RegistryAccess) -> AsyncIterator[Send]:
    """Open connections to a registry. Redirects aren't followed: requests and credentials are for this URL alone."""
    tls = await asyncio.to_thread(_make_tls, access) if access.url.startswith("https:") else True
    headers = {"Accept": _MEDIA_TYPE, "Content-Type": _MEDIA_TYPE}
    if access.authorization:
        headers["Authorization"] = access.authorization

    async def send(method: str, path: str, body: Any) -> tuple[int, Any]:
        data = None if body is None else json.dumps(body)
        try:
            url = URL(access.url.rstrip("/") + path, encoded=True)
        except ValueError:  # such as a port above 65535
            raise RegistryDownError(
                "can't be reached, because its URL is invalid: correct schemaRegistry.url"
            ) from None
        try:
            response = await send_request(session, method, url, limit=_MOST_BYTES, tls=tls, headers=headers, data=data)
        except HttpRequestError as error:
            raise RegistryDownError(_describe_failure(error)) from None
        except ResponseTooLargeError as error:
            raise RegistryRefusedError(f"responded to {method} {path} with more than {error.limit}") from None
        if response.status == 429:
            raise RegistryBusyError(_parse_retry_after(response.headers))
        return response.status, _parse_body(response.body, response.status, access)

    async with open_session(REQUEST_SECONDS) as session:
        yield send


def _parse_body(body: bytes, status: int, access: RegistryAccess) -> Any:
    """The JSON of a response, or None if it isn't JSON. Credentials are removed from the response to a failure."""
    if access.authorization and status >= 400:
        _, _, credentials = access.authorization.partition(" ")
        body = body.replace(credentials.encode(), b"(redacted)")
    try:
        return json.loads(body)
    except ValueError, RecursionError:
        return None


def _describe_failure(error: HttpRequestError) -> str:
    if error.failure is HttpFailure.TIMEOUT:
        return f"didn't respond within {REQUEST_SECONDS:g} s"
    if error.failure is HttpFailure.CERTIFICATE:
        return f"has a certificate that isn't trusted: {error}. Put its CA into ca.crt of the Secret"
    return f"can't be reached: {error}"


@dataclass(frozen=True)
class RegisteredVersion:
    """A version of a subject. ``subjects``: those of its references, direct or not."""

    version: SchemaVersion
    references: tuple[Reference, ...]
    subjects: frozenset[str] = frozenset()
    is_deleted: bool = False


@dataclass
class SubjectMemory:
    """The versions of a subject that were read before, and the numbers that the registry has given for texts."""

    versions: dict[int, RegisteredVersion] = field(default_factory=dict)
    numbers: dict[SchemaText, int] = field(default_factory=dict)


class RegistryClient:
    """One task with a registry. It reads each subject and each reference once.

    ``admit`` raises an error for a subject that must not be used, and ``name_subject`` gives a new import its subject.
    """

    def __init__(
        self,
        send: Send,
        memory: dict[str, SubjectMemory],
        admit: Callable[[str], None],
        name_subject: Callable[[str], str],
    ) -> None:
        self._send, self._memory, self._admit, self._name_subject = send, memory, admit, name_subject
        self._subjects: dict[str, list[RegisteredVersion]] = {}
        self._fetched: dict[tuple[str, int], RegisteredVersion | None] = {}
        self._located: dict[tuple[str, SchemaText], int | None] = {}

    async def read_subject(self, subject: str) -> list[RegisteredVersion]:
        """All versions of a subject, oldest first, with the soft-deleted ones; none if it doesn't exist."""
        if subject not in self._subjects:
            live = await self._list_numbers(subject, "")
            numbers = sorted({*live, *await self._list_numbers(subject, "?deleted=true")})
            if len(numbers) > MAX_VERSIONS:
                raise RegistryRefusedError(
                    f"has more than {MAX_VERSIONS} versions of {subject}, which is Sluice's limit"
                )
            known = (await self._update_memory(subject, numbers, live)).versions
            self._subjects[subject] = [replace(known[n], is_deleted=n not in live) for n in numbers if n in known]
        return self._subjects[subject]

    async def find_version(self, subject: str, text: SchemaText) -> SchemaVersion | None:
        """The version of a subject that has this definition and these imports; None if it is missing or deleted."""
        return await self._get_version(subject, await self._locate(subject, text, None, ()))

    async def register(self, subject: str, text: SchemaText, permit: Callable[[str], None]) -> SchemaVersion:
        """Register what is missing of a definition and its imports. ``permit`` raises for a subject that must stay."""
        version = await self._get_version(subject, await self._locate(subject, text, permit, ()))
        if version is None:
            raise RegistryError(f"has accepted a version of {subject}, but doesn't list it yet")
        return version

    async def read_level(self, subject: str) -> str | None:
        """The subject's own compatibility level; None if the registry's default applies."""
        answer = await self._ask("GET", "config", subject)
        return answer.get("compatibilityLevel") if isinstance(answer, dict) else None

    async def write_level(self, subject: str, level: str) -> None:
        """Set the subject's compatibility level."""
        await self._ask("PUT", "config", subject, body={"compatibility": level}, may_lack=False)

    async def _update_memory(self, subject: str, numbers: list[int], live: list[int]) -> SubjectMemory:
        """Fetch the subject's versions that aren't cached yet, and return the subject's cache.

        ``numbers`` are the versions to load, and ``live`` are the versions that aren't soft-deleted.
        """
        memory = self._memory.setdefault(subject, SubjectMemory())
        # A subject that was permanently deleted and created again reuses its version numbers. To detect that, compare
        # the schema id of one cached version with the registry's.
        newest_cached = max(memory.versions.keys() & numbers, default=None)
        if newest_cached is not None:
            found = await self._fetch(subject, newest_cached)
            if found is None or found.version.id != memory.versions[newest_cached].version.id:
                memory = self._memory[subject] = SubjectMemory()
        texts: set[str] = set()  # an import that several versions share counts once towards the size limit
        for number in numbers:
            if number not in memory.versions:
                if (found := await self._fetch(subject, number)) is None:
                    if number not in live:
                        continue  # Apicurio lists soft-deleted versions, but shows none while all of them are deleted
                    raise RegistryError(f"lists version {number} of {subject}, but doesn't return it")
                memory.versions[number] = await self._add_imports(subject, found)
            for referenced in memory.versions[number].subjects:
                self._admit(referenced)
            text = memory.versions[number].version.text
            texts.update([text.definition], dict(text.imports).values())
            if sum(map(len, texts)) > _MOST_CHARACTERS:
                raise RegistryRefusedError(
                    f"has more than {_MOST_CHARACTERS:,} characters in {subject}, which is Sluice's limit"
                )
        return memory

    async def _get_version(self, subject: str, number: int | None) -> SchemaVersion | None:
        return next(
            (
                registered.version
                for registered in await self.read_subject(subject)
                if registered.version.number == number
            ),
            None,
        )

    async def _locate(
        self, subject: str, text: SchemaText, permit: Callable[[str], None] | None, path: tuple[str, ...]
    ) -> int | None:
        """Return the number of the subject's version that contains the schema ``text``, or None if there is none.

        If ``permit`` is given, a missing schema is registered, unless ``permit`` raises an error for the subject.
        ``path`` contains the names of the imports that have led to this schema.
        """
        # `_located` caches this client's lookups. A cached miss isn't final if the schema may be registered now.
        if (subject, text) in self._located:
            known = self._located[subject, text]
            if known or not permit:
                return known
        live = [registered for registered in reversed(await self.read_subject(subject)) if not registered.is_deleted]
        # `_memory` outlives this client, so its number only counts if that version still exists.
        memory = self._memory.setdefault(subject, SubjectMemory())
        number = memory.numbers.get(text)
        if number in {registered.version.number for registered in live}:
            return number
        references_in_use, new_references = self._choose_references(text, live, path)
        number = None
        if live:
            # References are part of a version's identity, with their order and subjects. So try those in use first.
            number = await self._look_up_any(subject, text, [*references_in_use, new_references], path)
        if number is None and permit is not None:
            permit(subject)
            number = await self._post_version(subject, await self._make_request(text, new_references, permit, path))
        if number is not None:
            memory.numbers[text] = number
        self._located[subject, text] = number
        return number

    def _choose_references(
        self, text: SchemaText, live: Sequence[RegisteredVersion], path: tuple[str, ...]
    ) -> tuple[list[_ImportSubjects], _ImportSubjects]:
        """Choose the subjects in which the imports of the schema ``text`` are looked up or registered.

        Return two things: the reference lists of those ``live`` versions that could be this schema, and the reference
        list for registering it. A reference is a pair of an import's name and a subject. ``path`` contains the names of
        the imports that have led to this schema.
        """
        needed = list_direct_imports(text)
        if circle := set(needed) & set(path):
            raise RegistryRefusedError(f"can't store imports that refer to each other, such as {min(circle)}")
        available = dict(text.imports).keys() - set(path)
        fitting = []
        newest_subjects: dict[str, str] = {}
        for registered in live:  # the newest first
            references = tuple(reference[:2] for reference in registered.references)
            subjects = dict(references)
            # A version fits if it refers to all direct imports, and to nothing that the schema doesn't provide.
            if set(needed) <= subjects.keys() <= available:
                fitting.append(references)
            newest_subjects = subjects | newest_subjects
        # An import keeps the subject that the newest version uses for it, and a new import gets a new subject.
        own = tuple((name, newest_subjects.get(name) or self._name_subject(name)) for name in needed)
        return fitting, own

    async def _look_up_any(
        self, subject: str, text: SchemaText, candidates: Sequence[_ImportSubjects], path: tuple[str, ...]
    ) -> int | None:
        """The number of the version that has a text with any of these references."""
        number = None
        for references in dict.fromkeys(candidates):
            request = await self._make_request(text, references, None, path)
            if request is None:
                continue
            number = await self._look_up(subject, request)
            if number:
                break
        return number

    async def _make_request(
        self, text: SchemaText, subjects: _ImportSubjects, permit: Callable[[str], None] | None, path: tuple[str, ...]
    ) -> Any:
        """The body that looks up or registers a text. Returns None if the registry doesn't have one of its imports."""
        imports = dict(text.imports)
        references = []
        for name, subject in subjects:
            version = await self._locate(subject, replace(text, definition=imports[name]), permit, (*path, name))
            if version is None:
                return None
            references.append({"name": name, "subject": subject, "version": version})
        # Only registries that use Avro's Java library take comments.
        definition = remove_json_comments(text.definition) if text.format == "Avro" else text.definition
        request: dict[str, Any] = {"schema": definition, "schemaType": _TYPES[text.format]}
        if references:
            request["references"] = references
        return request

    async def _post_version(self, subject: str, request: Mapping[str, Any]) -> int:
        """Register a version, and return its number."""
        await self._ask("POST", "subjects", subject, "/versions", request, may_lack=False)
        self._subjects.pop(subject, None)
        number = await self._look_up(subject, request)
        if number is None:
            raise RegistryError(f"has accepted a version of {subject}, but doesn't list it yet")
        return number

    async def _look_up(self, subject: str, request: Mapping[str, Any]) -> int | None:
        # Serializers register Protobuf with qualified names of types, which only the normalized text matches.
        for query in ("", "?normalize=true"):
            if (answer := await self._ask("POST", "subjects", subject, query, request)) is not None:
                return self._parse(subject, answer).version.number
        return None

    async def _list_numbers(self, subject: str, query: str) -> list[int]:
        numbers = await self._ask("GET", "subjects", subject, f"/versions{query}") or []
        if not isinstance(numbers, list) or not all(isinstance(number, int) for number in numbers):
            raise RegistryError(f"returned the versions of {subject} in a format that doesn't match Confluent's API")
        return numbers

    async def _fetch(self, subject: str, number: int) -> RegisteredVersion | None:
        if (subject, number) not in self._fetched:
            answer = await self._ask("GET", "subjects", subject, f"/versions/{number}?deleted=true")
            self._fetched[subject, number] = None if answer is None else self._parse(subject, answer)
        return self._fetched[subject, number]

    async def _add_imports(self, subject: str, found: RegisteredVersion) -> RegisteredVersion:
        """Return the version ``found`` with the definitions and subjects of its direct and indirect references."""
        imports: dict[str, str] = {}
        name_of, references = f"version {found.version.number} of {subject}", list(dict.fromkeys(found.references))
        for name, where, number in references:  # the loop appends indirect references to this list
            if len(references) > MAX_IMPORTS:
                raise RegistryRefusedError(
                    f"has more than {MAX_IMPORTS} references in {name_of}, which is Sluice's limit"
                )
            if (referenced := await self._fetch(where, number)) is None:
                continue  # deleted for good: this version can't be compiled, but the others can
            # Where two files refer to one name in different versions, the nearer reference counts.
            imports.setdefault(name, referenced.version.text.definition)
            references += [reference for reference in referenced.references if reference not in references]
        text = replace(found.version.text, imports=tuple(sorted(imports.items())))
        subjects = frozenset(where for _, where, _ in references)
        return replace(found, version=replace(found.version, text=text), subjects=subjects)

    @staticmethod
    def _parse(subject: str, answer: Any) -> RegisteredVersion:
        try:
            text = SchemaText(format=_FORMATS[answer.get("schemaType") or "AVRO"], definition=str(answer["schema"]))
            guid = answer["guid"].lower() if answer.get("guid") else None
            references = [
                (str(r["name"]), str(r["subject"]), int(r["version"])) for r in answer.get("references") or ()
            ]
            return RegisteredVersion(
                SchemaVersion(text, int(answer["id"]), guid, int(answer["version"])), tuple(references)
            )
        except AttributeError, KeyError, TypeError, ValueError:
            raise RegistryError(
                f"returned a version of {subject} in a format that doesn't match Confluent's API"
            ) from None

    async def _ask(
        self, method: str, kind: str, subject: str, rest: str = "", body: Any = None, *, may_lack: bool = True
    ) -> Any:
        """Send a request to ``/<kind>/<subject><rest>``, and return the response's JSON.

        With ``may_lack``, return None if the registry has no such subject, version or schema.
        """
        self._admit(subject)
        if not _SUBJECT.fullmatch(subject):
            raise RegistryRefusedError(f"can't have a subject named {subject[:_MOST_QUOTED]!r}")
        status, answer = await self._send(method, f"/{kind}/{quote(subject, safe='')}{rest}", body)
        if status == 200 and answer is not None:
            return answer
        error = answer if isinstance(answer, dict) else {}
        if status == 404 and may_lack and error.get("error_code") in range(40401, 40410):
            return None
        message = " ".join(str(error.get("message") or "no reason given").split())[:_MOST_QUOTED].rstrip(".")
        if status == 401:
            raise RegistryDownError(
                f"refuses the credentials ({message}): correct the Secret that schemaRegistry.secretName refers to"
            )
        if status in (400, 403, 409, 413, 422):
            remedy = _OWN_RULES if status == 409 else ""
            raise RegistryRefusedError(
                f"refuses the request for subject {subject} (status {status}): {message}{remedy}"
            )
        if status < 400 or status == 404:
            raise RegistryDownError(
                f"returned a response that doesn't match Confluent's API (status {status}; redirects aren't "
                "followed): correct schemaRegistry.url"
            )
        raise RegistryError(f"returned an error for subject {subject} (status {status}): {message}")
