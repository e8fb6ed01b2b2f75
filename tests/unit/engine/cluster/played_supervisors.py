"""A stub of the brokers' supervisors, which reports stray folders."""

from dataclasses import dataclass, field

from sluice.plan.replicas.stray_folders import StrayFolder


@dataclass
class PlayedSupervisors:
    """Only broker 2 has stray folders, or fails. ``at_once``: the folders that one request deletes."""

    folders: list[StrayFolder] = field(default_factory=list)
    error: Exception | None = None
    at_once: int = 100
    lists: int = 0

    async def list_stray_folders(self, host, _settings):
        self.lists += 1
        if host != "demo-n-2-0.demo-nodes.kafka.svc":
            return []
        if self.error is not None:
            raise self.error
        return list(self.folders)

    async def delete_stray_folders(self, _host, _settings, names):
        self.folders = [folder for folder in self.folders if folder.name not in names[: self.at_once]]
        return names[: self.at_once]
