"""The operator's side of admission: the product's handlers, called as kopf calls them, without its server."""

import base64
import logging

import orjson

import sluice.handlers  # noqa: F401 - it registers the handlers, and has to import kopf first

# isort: split
import kopf

from sluice.handlers.admission_server import make_review_callback

_LOG = logging.getLogger(__name__)


def make_webhooks(memo):
    """The callback for ``ApiServer.webhooks``. Handlers read ``memo.edge`` and ``memo.operator``."""
    handlers = {handler.id: handler.fn for handler in kopf.get_default_registry()._webhooks.get_all_handlers()}

    async def mutate(review, *, webhook):
        handler, request = handlers[webhook], review["request"]
        new, old = (None if request[part] is None else kopf.Body(request[part]) for part in ("object", "oldObject"))
        body = old if new is None else new
        patch, warnings = kopf.Patch(body=body), []
        response = {"uid": request["uid"], "allowed": True, "warnings": warnings}
        facts = {"operation": request["operation"], "userinfo": request["userInfo"], "dryrun": request["dryRun"]}
        try:
            await handler(body=body, old=old, new=new, patch=patch, memo=memo, warnings=warnings, **facts)
        except kopf.AdmissionError as error:
            response |= {"allowed": False, "status": {"message": str(error), "code": error.code or 500}}
        except Exception as error:  # noqa: BLE001 - kopf answers the API server, whatever it is
            _LOG.exception("the handler %s failed", webhook)
            response |= {"allowed": False, "status": {"message": str(error) or repr(error), "code": 500}}
        if patch and (operations := patch.as_json_patch()):
            response |= {"patchType": "JSONPatch", "patch": base64.b64encode(orjson.dumps(operations)).decode()}
        return {"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}

    answer = make_review_callback(memo, mutate)

    async def call(path, review):
        return await answer(review, webhook=path.removeprefix("/"))

    return call
