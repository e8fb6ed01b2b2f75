"""Validates the dashboard's requests, and encodes its responses and errors.

Large integers remain exact in JavaScript, and each error states its cause and the solution.
"""

import re
from typing import Any, Final

import orjson
from aiohttp import web
from aiohttp.typedefs import Handler
from pydantic import BaseModel, ValidationError

from sluice.api.base import problems
from sluice.api.objects import InvalidSpecError
from sluice.browse.session import BrowseError
from sluice.cli.kubernetes import describe_cli_error
from sluice.kafka.errors import ADVICE, NOT_ACCEPTED, KafkaError
from sluice.kube.errors import KubeError

_LARGEST_EXACT: Final = 2**53 - 1
EXPLAINED: Final = (BrowseError, KafkaError, KubeError, InvalidSpecError)
"""Errors whose text is for the person."""
CONTROLS: Final = {
    "-n": "the menu Namespace",
    "--cluster": "the menu Cluster",
    "--user": "the menu User",
    "--user SECRET": "kubectl sluice dashboard --user SECRET",  # the menu lists only Users
    "--from": "From",
    "--to": "To",
    "--partition": "Partition",
    "--read-to-end": '"Read to end"',
    "--header": "Header",
    "--key-regex": '"Key matches"',
    "--text": '"Value contains"',
    "--where": '"Expression"',
    "--hex": "an expression with keyHex, headersHex or valueHex",
    "spec.source.range.from.time": "From",
    "spec.source.range.to.time": "To",
    "spec.rewind.onlyBack": '"Only move back"',
    "spec.rewind.onlyForward": '"Only move forward"',
    "--only-back": '"Only move back"',
    "--only-forward": '"Only move forward"',
    "spec.rewind.topics": '"Topics"',
    "AcceptReordering": 'AcceptReordering ("Accept reordering")',
    "ByKey": 'ByKey ("By key" under Partitions)',
}
"""The page's controls for flags and settings, whose names are part of the API, in messages that commands share."""
_NAMES: Final = re.compile(
    r"kubectl .*?(?=[;()]|\. |$)"  # a command to run, whose flags must remain
    r"|(?<!\S)(?P<name>--user SECRET|-*\w[\w-]*(?:\.\w+)*)(?: \[?NAMESPACE/\]?NAME)?"
)
_CODE: Final = re.compile(rf" \(({'|'.join([*ADVICE, NOT_ACCEPTED])})\)")
"""An error code that only repeats the words before it."""
_BARE_CODE: Final = re.compile(r"(?<=Kafka returned )[A-Z]+(_[A-Z]+)+")


async def read_form[Form: BaseModel](request: web.Request, form: type[Form]) -> Form:
    """The JSON of a POST, or the query of another request, as a model."""
    try:
        if request.method == "POST":
            return form.model_validate_json(await request.read())
        return form.model_validate(dict(request.query))
    except ValidationError as error:
        raise web.HTTPBadRequest(text="; ".join(problems(error))) from error


def reword_for_page(message: str) -> str:
    """The message with the page's controls in place of the commands' flags, and without Kafka's error codes."""
    message = _BARE_CODE.sub(lambda found: f'"{found[0].lower().replace("_", " ")}"', _CODE.sub("", message))
    return _NAMES.sub(lambda found: CONTROLS.get(found["name"], found[0]), message)


def encode_answer(value: dict[str, Any]) -> bytes:
    """JSON in which integers that JavaScript would round are strings, and ``notes`` name the page's controls."""
    if "notes" in value:
        value = value | {"notes": [reword_for_page(note) for note in value["notes"]]}
    try:
        return orjson.dumps(value, option=orjson.OPT_STRICT_INTEGER)
    except orjson.JSONEncodeError:
        return orjson.dumps(_keep_exact(value))


def _keep_exact(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _keep_exact(item) for name, item in value.items()}
    if isinstance(value, list | tuple):
        return [_keep_exact(item) for item in value]
    if isinstance(value, str):
        return value.encode(errors="backslashreplace").decode()  # JSON has no lone surrogates
    return str(value) if isinstance(value, int) and abs(value) > _LARGEST_EXACT else value


def answer_with(value: dict[str, Any]) -> web.Response:
    """A response with this value as JSON."""
    return web.Response(body=encode_answer(value), content_type="application/json")


def describe_failure(error: Exception) -> str:
    """The message that a command would print for this error, in the page's words."""
    if isinstance(error, KafkaError):
        return reword_for_page(error.message)
    if isinstance(error, KubeError) and error.code == 401:
        return "Kubernetes doesn't accept your credentials any more: log in, and start the dashboard again"
    return reword_for_page(describe_cli_error(error) if isinstance(error, KubeError) else str(error))


@web.middleware
async def explain_errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Answer with an error's message: status 403 if the person lacks a Kubernetes permission, otherwise 422."""
    try:
        return await handler(request)
    except EXPLAINED as error:
        forbidden = isinstance(error, KubeError) and error.code == 403
        return web.Response(status=403 if forbidden else 422, text=describe_failure(error))
