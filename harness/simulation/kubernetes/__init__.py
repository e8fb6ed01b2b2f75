"""Kubernetes in memory: an API server with Sluice's CRDs, webhooks and policies, and the controllers that delete.

It has no sockets, threads or clock of its own. A test in ``tests/integration/doubles`` holds it to a real one::

    server = ApiServer(now, random)
    kube = server.client()                          # the product's Kube, for the operator
    server.webhooks = make_webhooks(memo)           # from .webhooks; None: no operator answers
    stop = server.watch(lambda type, body: ...)     # called inside each write: queue the event, and write later
    await server.kubectl("alice").apply(manifest)   # through admission; raises KubectlError
    server.merge("Job", "shop", "copy", {"status": {"active": 1}})  # direct, as are get, list, peek, put and delete

The operator's settings need ``namespace=NAMESPACE`` and ``webhook_configuration=WEBHOOK_CONFIGURATION``.

Attributes of the server:

- ``journal``: a JournalEntry for each write of a client or controller, also for refused and idle ones.
- ``allows(user, attributes)``: authorizes requests and answers access reviews. None allows everything.
- ``unreachable``, and ``latency()`` in seconds. Every request lets other tasks run first.
- ``before_read(request)``, ``before_write(request)``, ``after_write(entry)``: hooks, plain or async. An ApiError that
  they raise is the answer, an OSError is a lost connection, and any other exception reaches the client's caller.
- ``after_request(request)``: a plain hook, called when a read or a write has its answer, before the client gets it.
- ``runs_controllers``: garbage is collected and namespaces are emptied at once; else by ``run_controllers()``.
- ``claims``: the rules for PersistentVolumeClaims, with a LimitRange and an older release to turn on.
- ``pages``: texts by path, such as a pod's log.

Not modelled: other controllers and kubelets (a deleted pod with a ``nodeName`` stays until ``server.delete``), RBAC
objects, quotas, strategic merge patches, most defaults and validation of built-in kinds (``built_in.py`` has the rest),
changes of CRDs, the expiry of Events, ``managedFields`` that a client sends, and kubectl's move from client-side to
server-side apply. Syntax of CEL, schemas or the chart that the double doesn't know raises NotImplementedError.
"""

from harness.simulation.kubernetes.chart import NAMESPACE, WEBHOOK_CONFIGURATION
from harness.simulation.kubernetes.errors import ApiError
from harness.simulation.kubernetes.kubectl import Kubectl, KubectlError, KubectlResult
from harness.simulation.kubernetes.requests import ApiRequest, JournalEntry
from harness.simulation.kubernetes.server import OPERATOR, ApiServer

__all__ = [
    "NAMESPACE",
    "OPERATOR",
    "WEBHOOK_CONFIGURATION",
    "ApiError",
    "ApiRequest",
    "ApiServer",
    "JournalEntry",
    "Kubectl",
    "KubectlError",
    "KubectlResult",
]
