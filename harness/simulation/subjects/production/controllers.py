"""The controllers' listeners, as far as the operator uses them to remove settings of a broker that is down."""

from types import SimpleNamespace
from unittest.mock import patch

from harness.simulation.kafka.errors import CODES
from harness.simulation.simulation import OPERATOR_PRINCIPAL
from sluice.kafka.broker_fencing import ControllerClient
from sluice.kafka.errors import KafkaUnreachableError


def play_controllers(kafka, nodes):
    """A context in which those connections lead to the double. The requests that fence a dead broker still don't."""

    class PlayedController(ControllerClient):
        @classmethod
        async def open(cls, address, _tls, *, fence, on_request):
            controller = cls(address, None, SimpleNamespace(close=lambda: None), fence=fence, on_request=on_request)
            running = (one.id for one in nodes.processes.values() if address.startswith(f"{one.host}:"))
            controller.node = next(running, None)
            if controller.node is None or controller.node in kafka.stopped_controllers:
                raise KafkaUnreachableError(f"{address}: the connection was refused")
            return controller

        async def _exchange(self, request):
            self._fence()
            if not kafka.has_quorum() or self.node != kafka.find_active_controller():
                return SimpleNamespace(responses=[SimpleNamespace(error_code=CODES["NOT_CONTROLLER"])])
            if int(request.resources[0].resource_name) not in kafka.brokers:
                return SimpleNamespace(responses=[SimpleNamespace(error_code=CODES["BROKER_ID_NOT_REGISTERED"])])
            return kafka.answer(request, 0, OPERATOR_PRINCIPAL, None)

    return patch("sluice.engine.cluster.broker_overrides.ControllerClient", PlayedController)
