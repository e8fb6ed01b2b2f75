"""LISTs that the API server doesn't answer, or refuses."""

from harness.simulation.kubernetes import ApiError


class ListingFaults:
    """The next ``unanswered`` LISTs get no answer, and those in the namespaces of ``closed`` are forbidden."""

    def __init__(self, kubernetes):
        self.unanswered = 0
        self.closed = set()
        kubernetes.before_read = self._disturb

    def _disturb(self, request):
        if request.verb != "list":
            return
        if self.unanswered:
            self.unanswered -= 1
            raise ConnectionResetError
        if request.key.namespace in self.closed:
            raise ApiError(403, "Forbidden", f"{request.kind.resource} is forbidden")
