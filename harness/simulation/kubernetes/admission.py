"""Admission by the webhook configurations, policies and bindings that are in the store."""

import asyncio
import base64

import jsonpatch
import orjson

from harness.simulation.kubernetes import cel
from harness.simulation.kubernetes.errors import ApiError
from harness.simulation.kubernetes.store import StoredObject
from harness.simulation.kubernetes.values import copy_value, matches_labels
from harness.simulation.kubernetes.writes import decode

_CODES = {"Unauthorized": 401, "Forbidden": 403, "RequestEntityTooLarge": 413, "Invalid": 422}


class AdmissionChain:
    """In each method ``new`` is None for a deletion, and ``old`` for a creation."""

    def __init__(self, store):
        self._store = store
        self._reviews = 0

    async def mutate(self, callback, request, new, old):
        """The object as the mutating webhooks leave it, one after the other."""
        for webhook in self.find_webhooks("Mutating", request, new, old):
            response = await self._call(callback, webhook, request, new, old)
            if new is not None and response.get("patch"):
                patch = orjson.loads(base64.b64decode(response["patch"]))
                body = jsonpatch.apply_patch(copy_value(new.body), patch, in_place=True)
                new = StoredObject(decode(request.kind, body, {}, []), new.owners)
        return new

    async def validate(self, callback, request, new, old):
        self.check_policies(request, new, old)
        for webhook in self.find_webhooks("Validating", request, new, old):
            await self._call(callback, webhook, request, new, old)

    def check_policies(self, request, new, old):
        action = _describe_action(request, new, old)
        for policy in self._store.by_kind["ValidatingAdmissionPolicy"].values():
            spec = policy.body["spec"]
            if action not in policy.matches:
                policy.matches[action] = _matches_resources(spec["matchConstraints"], action)
            if not policy.matches[action] or not self._is_selected(spec["matchConstraints"], request, new, old):
                continue
            for binding in self._store.select("ValidatingAdmissionPolicyBinding"):
                bound = binding.body["spec"]
                narrowed = bound.get("matchResources", {})
                if (
                    bound["policyName"] == policy.key.name
                    and _matches_resources(narrowed, action)
                    and self._is_selected(narrowed, request, new, old)
                ):
                    self._enforce(policy, binding, request, new, old)

    def find_webhooks(self, which, request, new, old):
        """The webhooks whose rules match; their selectors and conditions are looked at when it is their turn."""
        action, found = _describe_action(request, new, old), []
        for _, configuration in sorted(self._store.by_kind[f"{which}WebhookConfiguration"].items()):
            if action not in configuration.matches:
                webhooks = configuration.body.get("webhooks", ())
                configuration.matches[action] = [one for one in webhooks if _matches_rules(one["rules"], action)]
            found += configuration.matches[action]
        return found

    def _enforce(self, policy, binding, request, new, old):
        spec, actions = policy.body["spec"], binding.body["spec"]["validationActions"]
        if "paramKind" in spec:
            raise NotImplementedError("the double knows no parameters of admission policies")
        subject = f"ValidatingAdmissionPolicy '{policy.key.name}' with binding '{binding.key.name}'"
        for reason, message in _find_violations(spec, self._bind_variables(request, new, old)):
            if "Deny" in actions:
                words = f'{request.kind.resource} "{(new or old).key.name}" is forbidden: {subject} denied request: '
                raise ApiError(
                    _CODES[reason], reason, words + message, [{"message": f"{subject} denied request: {message}"}]
                )
            if "Warn" in actions:
                request.warnings.append(f"Validation failed for {subject}: {message}")

    async def _call(self, callback, webhook, request, new, old):
        """The webhook's response; empty if it isn't asked, or its failure is ignored."""
        if not self._is_selected(webhook, request, new, old):
            return {}
        name, insists = webhook["name"], webhook.get("failurePolicy", "Fail") == "Fail"
        if callback is None and not insists:
            return {}
        variables = self._bind_variables(request, new, old)
        try:
            if not _meets_conditions(webhook, variables):
                return {}
        except cel.ERRORS as error:
            if insists:
                raise ApiError(
                    403, "Forbidden", f'a match condition of "{name}" resulted in error: {error!r}'
                ) from None
            return {}
        self._reviews += 1
        asked = copy_value(variables["v_request"]) | {"uid": f"review-{self._reviews}"}
        asked |= {"object": new and new.copy_body(), "oldObject": old and old.copy_body()}
        review = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": asked}
        answer, why = None, "no endpoints available for service"
        if callback is not None:
            try:
                async with asyncio.timeout(webhook.get("timeoutSeconds", 10)):
                    answer = await callback(webhook["clientConfig"]["service"]["path"], review)
            except TimeoutError:
                why = "context deadline exceeded"
        if answer is None:
            if insists:
                words = f'Internal error occurred: failed calling webhook "{name}": failed to call webhook: {why}'
                raise ApiError(500, "InternalError", words)
            return {}
        response = answer["response"]
        request.warnings += response.get("warnings", ())
        if not response["allowed"]:
            status = response.get("status", {})
            words = f'admission webhook "{name}" denied the request: {status.get("message", "")}'
            raise ApiError(max(status.get("code", 0), 400), status.get("reason", ""), words)
        return response

    def _is_selected(self, selectors, request, new, old):
        if selector := selectors.get("namespaceSelector"):
            itself = request.kind.name == "Namespace"
            namespace = (new or old) if itself else self._store.find_namespace(request.key.namespace)
            if namespace and not matches_labels(selector, namespace.meta.get("labels", {})):
                return False
        selector = selectors.get("objectSelector")
        return not selector or any(matches_labels(selector, one.meta.get("labels", {})) for one in (new, old) if one)

    def _bind_variables(self, request, new, old):
        kind, key = request.kind, request.key
        version = {"group": kind.group, "version": kind.version}
        asked = {
            "kind": {**version, "kind": kind.name},
            "resource": {**version, "resource": kind.plural},
            "operation": _describe_action(request, new, old)[0],
            "userInfo": request.user,
            "dryRun": request.is_dry_run,
        }
        place = key.name if kind.name == "Namespace" else key.namespace
        optional = {"name": key.name, "namespace": place, "subResource": request.subresource}
        asked |= {name: value for name, value in optional.items() if value}
        namespace = self._store.find_namespace(key.namespace)
        return {
            "v_object": new and new.body,
            "v_oldObject": old and old.body,
            "v_request": asked,
            "v_namespaceObject": namespace and namespace.body,
        }


def _describe_action(request, new, old):
    operation = "DELETE" if new is None else "CREATE" if old is None else "UPDATE"
    return operation, request.kind, request.subresource


def _matches_resources(match, action):
    rules = match.get("resourceRules")
    return (not rules or _matches_rules(rules, action)) and not _matches_rules(
        match.get("excludeResourceRules", ()), action
    )


def _matches_rules(rules, action):
    operation, kind, subresource = action
    part = f"/{subresource}" if subresource else ""
    wanted = {
        "operations": {operation, "*"},
        "apiGroups": {kind.group, "*"},
        "apiVersions": {kind.version, "*"},
        "resources": {kind.plural + part, f"*{part}", f"{kind.plural}/*", "*/*"},
    }
    if any("resourceNames" in rule for rule in rules):
        raise NotImplementedError("the double knows no resourceNames in rules of admission")
    return any(all(names.intersection(rule[field]) for field, names in wanted.items()) for rule in rules)


def _meets_conditions(owner, variables):
    return all(cel.compile_expression(one["expression"])(**variables) for one in owner.get("matchConditions", ()))


def _find_violations(spec, variables):
    """The reason and message of each validation of a policy that fails."""
    variables["v_variables"] = _PolicyVariables(spec, variables)
    for validation in spec.get("validations", ()):
        text = validation["expression"]
        try:
            if not _meets_conditions(spec, variables) or cel.compile_expression(text)(**variables) is True:
                continue
        except cel.ERRORS as error:
            if spec.get("failurePolicy", "Fail") == "Fail":
                yield "Invalid", f"expression '{text}' resulted in error: {error!r}"
            continue
        message = validation.get("message", f"failed expression: {text}")
        if "messageExpression" in validation:
            message = cel.compile_expression(validation["messageExpression"])(**variables)
        yield validation.get("reason", "Invalid"), message


class _PolicyVariables:
    """A policy's ``variables``, each evaluated when it is read."""

    def __init__(self, spec, variables):
        self._texts = {one["name"]: one["expression"] for one in spec.get("variables", ())}
        self._variables = variables

    def __getitem__(self, name):
        return cel.compile_expression(self._texts[name])(**self._variables)
