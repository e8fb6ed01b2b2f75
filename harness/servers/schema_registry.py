"""A stand-in for a schema registry, and the address of the registry that tests use.

It answers as Karapace does; the tests that take `open_registry` pass against both. With ``extended`` it also has what
Karapace lacks and Confluent documents: GUIDs, and references of JSON Schemas. It checks Avro's compatibility with
Apache's library, of JSON Schemas only new properties, and of Protobuf nothing.
"""

import asyncio
import json
import os
import re
import ssl
import tempfile
import threading
import uuid
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from importlib.resources import files
from pathlib import Path
from urllib.parse import parse_qs, unquote

from aiohttp import web

from sluice.kafka import schema_registry as client


class StandInRefusalError(Exception):
    """An answer with an error's code, whose first three digits are the status, and its message."""


@dataclass
class StoredVersion:
    id: int
    is_deleted: bool = False


class StandInRegistry:
    """The registry's state. `connect` needs no socket, `serve` opens one.

    Attributes:
        requests: each method and path.
        limit: the requests that it answers in any second. Others get status 429, as from Confluent Cloud.
        retry_after: the seconds that such an answer asks for, or None for no header.
        arrivals: the time of each request on the event loop's clock, and whether it was within the limit.
        hides_deleted: as Apicurio does, it shows no soft-deleted version of a subject that has only such versions.
    """

    def __init__(self, *, extended: bool = False, first_id: int = 1) -> None:
        self.extended, self.is_down = extended, False
        self.requests: list[tuple[str, str]] = []
        self.subjects: dict[str, dict[int, StoredVersion]] = {}
        self.limit: int | None = None
        self.retry_after: int | None = 1
        self.arrivals: list[tuple[float, bool]] = []
        self.hides_deleted = False
        self.levels: dict[str, str] = {}
        self._first_id = first_id
        self._schemas: dict[int, dict] = {}
        self._ids: dict[str, int] = {}

    @asynccontextmanager
    async def connect(self, access):
        """In place of ``context.schemas.connect``."""

        async def send(method, path, body):
            if self.is_down:
                self.requests.append((method, path))
                raise client.RegistryDownError("can't be reached: connection refused")
            if not self.admit_request():
                raise client.RegistryBusyError(self.retry_after)
            return self.answer(method, path, body)

        yield send

    def admit_request(self) -> bool:
        """Count a request; whether it is within the limit."""
        now = asyncio.get_running_loop().time()
        is_within = self.limit is None or sum(ok for time, ok in self.arrivals if time > now - 1) < self.limit
        self.arrivals.append((now, is_within))
        return is_within

    def answer(self, method: str, path: str, body: dict | None = None) -> tuple[int, object]:
        self.requests.append((method, path))
        path, _, query = path.partition("?")
        options = {name: values[0].lower() for name, values in parse_qs(query).items()}
        try:
            return 200, self._route(method, [unquote(part) for part in path.strip("/").split("/")], options, body)
        except StandInRefusalError as refusal:
            code, message = refusal.args
            return int(str(code)[:3]), {"error_code": code, "message": message}

    def _route(self, method, parts, options, body):
        deleted = options.get("deleted") == "true"
        match method, parts:
            case "GET", ["subjects", subject, "versions"]:
                return list(self._list(subject, deleted))
            case "GET", ["subjects", subject, "versions", number]:
                self._list(subject, deleted and not self.hides_deleted)
                return self._describe(subject, self._find(subject, number, deleted), options if self.extended else {})
            case "POST", ["subjects", subject]:
                versions, normalize = self._list(subject, deleted), options.get("normalize") == "true"
                wanted = self._read(body, normalize)[0]
                for number in reversed(versions):
                    if self._read(self._schemas[versions[number].id], normalize)[0] == wanted:
                        return self._describe(subject, number, options)
                raise StandInRefusalError(40403, "Schema not found")
            case "POST", ["subjects", subject, "versions"]:
                found = self._describe(subject, self._register(subject, body), options)
                return found if self.extended else {"id": found["id"]}
            case "DELETE", ["subjects", subject, *rest]:
                permanent = options.get("permanent") == "true"
                numbers = [self._find(subject, rest[1], permanent)] if rest else list(self._list(subject, permanent))
                for number in numbers:
                    self.subjects[subject][number].is_deleted = True
                    if permanent:
                        del self.subjects[subject][number]
                return numbers[0] if rest else numbers
            case "GET", ["schemas", "ids" | "guids", name]:
                for id_ in self._schemas:
                    if name in (str(id_), (found := self._show(id_, options)).get("guid")):
                        return found
                raise StandInRefusalError(40403, "Schema not found")
            case "GET", ["config", subject]:
                if subject not in self.levels:
                    raise StandInRefusalError(40408 if subject in self.subjects else 40401, "No level")
                return {"compatibilityLevel": self.levels[subject]}
            case "PUT", ["config", subject]:
                self.levels[subject] = body["compatibility"]
                return {"compatibility": self.levels[subject]}
        raise StandInRefusalError(404, "Not Found")

    def _list(self, subject, deleted):
        versions = {n: one for n, one in self.subjects.get(subject, {}).items() if deleted or not one.is_deleted}
        if not versions:
            raise StandInRefusalError(40401, f"Subject '{subject}' not found.")
        return versions

    def _find(self, subject, number, deleted):
        versions = self._list(subject, deleted)
        if (found := max(versions) if number == "latest" else int(number)) not in versions:
            raise StandInRefusalError(40402, f"Version {number} not found.")
        return found

    def _show(self, id_, options):
        shown = {name: value for name, value in self._schemas[id_].items() if value not in ("AVRO", [])}
        if options.get("format") == "serialized" and shown.get("schemaType") == "PROTOBUF":
            shown["schema"] = _compile_protobuf(shown["schema"], self._list_imports(shown))
        return shown | ({"guid": str(uuid.UUID(int=id_ << 64 | 0xABC))} if self.extended else {})

    def _describe(self, subject, number, options):
        id_ = self.subjects[subject][number].id
        return {"subject": subject, "version": number, "id": id_, **self._show(id_, options)}

    def _list_imports(self, schema):
        """The texts that a schema refers to, each after those that it needs."""
        imports = {}
        for reference in schema.get("references", ()):
            if (stored := self.subjects.get(reference["subject"], {}).get(reference["version"])) is None:
                raise StandInRefusalError(42201, f"Invalid reference {reference['name']}")
            imports |= self._list_imports(self._schemas[stored.id])
            imports[reference["name"]] = self._schemas[stored.id]["schema"]
        return imports

    def _read(self, body, normalize=False):
        """The identity of a request's schema, and the schema as it is stored: rewritten."""
        kind, text = body.get("schemaType") or "AVRO", body["schema"]
        schema = {"schemaType": kind, "references": body.get("references") or []}
        if kind == "JSON" and schema["references"] and not self.extended:
            raise StandInRefusalError(42202, "Schema references are not supported for 'JSON' schema type")
        imports = self._list_imports(schema)
        try:
            if kind == "PROTOBUF":
                text = "".join(f"{line}\n" for line in text.strip().splitlines()) if ";" in text else _print_file(text)
                compiled = _compile_protobuf(text, imports)
                identity = compiled if normalize else re.findall(r"\w+|\S", text)
            else:
                identity = text = json.dumps(json.loads(text), sort_keys=True, separators=(",", ":"))
        except ValueError as error:
            raise StandInRefusalError(42201, f"Invalid {kind} schema. Error: {error}") from None
        return json.dumps([identity, schema], sort_keys=True), schema | {"schema": text}

    def _register(self, subject, body):
        identity, schema = self._read(body)
        versions = self.subjects.get(subject, {})
        live = {one.id: number for number, one in versions.items() if not one.is_deleted}
        if self._ids.get(identity) in live:
            return live[self._ids[identity]]
        level = self.levels.get(subject, "BACKWARD")
        for id_ in list(live) if level.endswith("TRANSITIVE") else list(live)[-1:]:
            pairs = {"BACKWARD": (schema, self._schemas[id_]), "FORWARD": (self._schemas[id_], schema)}
            if any(level.startswith((way, "FULL")) and not self._can_read(*pair) for way, pair in pairs.items()):
                raise StandInRefusalError(409, f"Incompatible schema, compatibility_mode={level}.")
        id_ = self._ids.setdefault(identity, self._first_id + len(self._ids))
        self._schemas.setdefault(id_, schema)
        self.subjects[subject] = versions | {max(versions, default=0) + 1: StoredVersion(id_)}
        return max(self.subjects[subject])

    def _can_read(self, reader, writer):
        if reader["schemaType"] != writer["schemaType"] or reader["schemaType"] == "PROTOBUF":
            return reader["schemaType"] == writer["schemaType"]
        if reader["schemaType"] == "JSON":
            new, old = json.loads(reader["schema"]), json.loads(writer["schema"])
            added = new.get("properties", {}).keys() - old.get("properties", {}).keys()
            return not added or old.get("additionalProperties") is False
        from avro.compatibility import ReaderWriterCompatibilityChecker, SchemaCompatibilityType
        from avro.name import Names
        from avro.schema import make_avsc_object

        def parse(schema):
            names, texts = Names(), [*self._list_imports(schema).values(), schema["schema"]]
            return [make_avsc_object(json.loads(text), names) for text in texts][-1]

        result = ReaderWriterCompatibilityChecker().get_compatibility(parse(reader), parse(writer))
        return result.compatibility is SchemaCompatibilityType.compatible


def _compile_protobuf(text: str, imports: dict[str, str]) -> str:
    """A file's descriptor in Base64, which is how serializers send and ask for it."""
    from google.protobuf.descriptor_pb2 import FileDescriptorSet
    from grpc_tools import protoc

    with tempfile.TemporaryDirectory() as folder:
        for name, source in {**imports, "default": text}.items():
            (path := Path(folder, name)).parent.mkdir(parents=True, exist_ok=True)
            path.write_text(source)
        known = files("grpc_tools") / "_proto"
        if protoc.main(["protoc", f"-I{folder}", f"-I{known}", f"-o{folder}/out", "default"]):
            raise ValueError("protoc refuses it")
        (file,) = FileDescriptorSet.FromString(Path(folder, "out").read_bytes()).file
    return b64encode(file.SerializeToString()).decode()


def _print_file(serialized: str) -> str:
    """The text of a proto3 file's descriptor, without options and reserved numbers."""
    from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorProto

    def name_type(field):
        return field.type_name or FieldDescriptorProto.Type.Name(field.type).removeprefix("TYPE_").lower()

    def print_types(messages, enums):
        for enum in enums:
            yield from (f"enum {enum.name} {{", *(f"{value.name} = {value.number};" for value in enum.value), "}")
        for message in (one for one in messages if not one.options.map_entry):
            maps = {one.name: one.field for one in message.nested_type if one.options.map_entry}
            yield f"message {message.name} {{"
            groups = {}
            for field in message.field:
                label = "optional " if field.proto3_optional else ""
                if field.label == field.LABEL_REPEATED:
                    label = "repeated "
                entry = maps.get(field.type_name.rpartition(".")[2])
                kind = f"map<{', '.join(map(name_type, entry))}>" if entry else label + name_type(field)
                line = f"{kind} {field.name} = {field.number};"
                if field.HasField("oneof_index") and not field.proto3_optional:
                    groups.setdefault(message.oneof_decl[field.oneof_index].name, []).append(line)
                else:
                    yield line
            yield from (f"oneof {name} {{ {' '.join(lines)} }}" for name, lines in groups.items())
            yield from (*print_types(message.nested_type, message.enum_type), "}")

    file = FileDescriptorProto.FromString(b64decode(serialized))
    head = ['syntax = "proto3";', f"package {file.package};" if file.package else ""]
    imports = [f'import "{name}";' for name in file.dependency]
    return "\n".join([*head, *imports, *print_types(file.message_type, file.enum_type), ""])


@contextmanager
def serve(registry: StandInRegistry, tls: ssl.SSLContext | None = None, authorization: str = "") -> Iterator[str]:
    """Serve a registry on loopback, in a thread, so that synchronous clients can use it. Yields its URL."""

    async def handle(request: web.BaseRequest) -> web.Response:
        if (given := request.headers.get("Authorization", "")) != authorization:
            return web.json_response({"error_code": 401, "message": f"Unauthorized: {given}"}, status=401)
        if registry.is_down:
            return web.Response(status=503)
        if not registry.admit_request():
            headers = {} if registry.retry_after is None else {"Retry-After": str(registry.retry_after)}
            return web.json_response({"error_code": 429, "message": "Too Many Requests"}, status=429, headers=headers)
        status, answer = registry.answer(request.method, request.raw_path, json.loads(await request.read() or "null"))
        return web.json_response(answer, status=status)

    async def start() -> web.ServerRunner:
        runner = web.ServerRunner(web.Server(handle, access_log=None), shutdown_timeout=0.1)
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=tls).start()
        return runner

    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, daemon=True)
    thread.start()
    runner = asyncio.run_coroutine_threadsafe(start(), loop).result()
    try:
        yield f"http{'s' if tls else ''}://127.0.0.1:{runner.addresses[0][1]}"
    finally:
        asyncio.run_coroutine_threadsafe(runner.cleanup(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()


@contextmanager
def open_registry(*, second: bool = False, extended: bool = False) -> Iterator[str]:
    """The URL in ``SLUICE_TEST_REGISTRY`` or ``SLUICE_TEST_SECOND_REGISTRY``, else that of a new stand-in.

    A real registry keeps what tests register: give subjects unique names, and expect no particular id.
    """
    if url := os.environ.get("SLUICE_TEST_SECOND_REGISTRY" if second else "SLUICE_TEST_REGISTRY"):
        yield url
    else:
        with serve(StandInRegistry(extended=extended, first_id=501 if second else 1)) as url:
            yield url
