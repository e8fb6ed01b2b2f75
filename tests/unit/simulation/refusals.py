"""Make the simulated Kubernetes refuse the operator's writes, and read the cluster's message about it."""

from harness.simulation.kubernetes import OPERATOR, ApiError
from harness.simulation.subjects.cluster import CLUSTER


def refuse(simulation, kind, prefix=""):
    """Refuse the operator's writes to objects whose names start with ``prefix``. Returns a function that ends this."""
    server = simulation.kubernetes
    before = server.before_write

    def before_write(request):
        before(request)
        if request.username == OPERATOR and request.kind.name == kind and request.key.name.startswith(prefix):
            raise ApiError(403, "Forbidden", f'"{request.key.name}" is forbidden: exceeded quota')

    server.before_write = before_write
    return lambda: setattr(server, "before_write", before)


def read_message(simulation):
    return simulation.get_condition(CLUSTER)["message"]
