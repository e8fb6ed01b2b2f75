"""The first steps of each demo: a local Kubernetes, the operator, and Kafka's image."""

from collections.abc import Sequence
from contextlib import ExitStack

from demo import quickstart
from demo.progress import Command, Steps, begin
from harness.scenarios import environment
from harness.scenarios.environment import Environment


class Installation:
    """Three steps, which leave alone what is there already."""

    def __init__(self, steps: Steps) -> None:
        self._steps = steps
        self._commands = ExitStack()
        self._building_operator: Command
        self._building_broker: Command
        self._loading_broker: Command | None = None
        self._environment: Environment

    def run(self) -> Environment:
        """Run the steps.

        Raises:
            StepFailedError: one failed.
        """
        with self._commands:
            # Beside the start of Kubernetes. Kafka's image takes longest, and the operator is installed meanwhile.
            self._building_broker = self._begin(environment.images_command(f"broker:{quickstart.kafka_version()}"))
            self._building_operator = self._begin(environment.images_command("operator"))
            self.kubernetes()
            self.operator()
            self.broker_image()
        return self._environment

    def kubernetes(self) -> None:
        """A local Kubernetes."""
        with self._steps.step("Kubernetes") as step:
            step.say("looking for it")
            step.command(environment.up_command())
            self._environment = environment.connect()
            nodes = self._environment.kubectl.list("nodes")
            version = nodes[0]["status"]["nodeInfo"]["kubeletVersion"]
            step.result(f"{version}, {len(nodes)} node(s), at {self._environment.node_address}")

    def operator(self) -> None:
        """The operator: its image, built if its inputs have changed, and its chart."""
        with self._steps.step("Operator") as step:
            step.follow(self._building_operator)
            if self._building_broker.poll() == 0:
                self._load_broker()
            step.command(environment.load_command(environment.image_archive("/operator:")))
            step.say("helm upgrade --install")
            self._environment.install()
            step.result(f"release {environment.RELEASE} in namespace {environment.SYSTEM_NAMESPACE}")

    def broker_image(self) -> None:
        """Kafka's image on the nodes, built if its inputs have changed."""
        with self._steps.step("Broker image") as step:
            step.follow(self._building_broker)
            step.follow(self._load_broker())
            step.result(f"Kafka {quickstart.kafka_version()}")

    def _begin(self, arguments: Sequence[str]) -> Command:
        """Start a command that a later step waits for; it ends with the demo at the latest."""
        command = begin(arguments)
        self._commands.callback(command.terminate)
        return command

    def _load_broker(self) -> Command:
        """The command that brings Kafka's image to the nodes; the first call starts it."""
        if self._loading_broker is None:
            archive = environment.image_archive(f"-kafka-{quickstart.kafka_version()}")
            self._loading_broker = self._begin(environment.load_command(archive))
        return self._loading_broker
