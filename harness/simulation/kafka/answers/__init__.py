"""The brokers' answers to requests, by subject."""

from harness.simulation.kafka.answers import (
    brokers,
    configs,
    groups,
    records,
    security,
    share_groups,
    topics,
    transactions,
)
from harness.simulation.kafka.answers.brokers import list_versions
from harness.simulation.kafka.answers.calls import HANDLERS, Call
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.wire import find_response_class

__all__ = [
    "Call",
    "answer_request",
    "brokers",
    "configs",
    "groups",
    "list_versions",
    "records",
    "security",
    "share_groups",
    "topics",
    "transactions",
]


def answer_request(kafka, request, version, principal, node):
    """Run the hooks and the request's handler. A refusal of the whole request becomes the response's own error."""
    handler = HANDLERS[request.API_KEY]
    writes = handler.writes and not ("validate_only" in request.fields and request.validate_only)
    call = Call(handler.api, principal, writes, request, version, node, kafka)
    if kafka.before_request:
        kafka.before_request(call)
    known, kafka.acting = len(kafka.journal), principal
    try:
        reply = handler.answer(kafka, request, call)
    except RefusalError as error:
        reply = find_response_class(request.API_KEY)(error_code=error.code)
        if "error_message" in reply.fields:
            reply.error_message = error.message
    finally:
        kafka.acting = None
    if writes and kafka.after_write:
        call.changes = kafka.journal[known:]
        kafka.after_write(call)
    return reply
