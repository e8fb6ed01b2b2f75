"""The reports on the use of logins, which the authorizer of the broker's image gives as the ACLs of ``LoginUse:``."""

from harness.simulation.kafka import Acl


class LoginUseReports:
    """Answers the questions about ``LoginUse:`` in place of the Kafka double, and passes on all other requests.

    ``list_connected`` gives pairs of a login and a client's address, for the connections that are open.
    """

    def __init__(self, kafka, list_connected=list):
        self._kafka, self._list_connected, self._last_use = kafka, list_connected, {}
        self._answer_as_kafka = kafka.answer

    def answer(self, request, version, principal, node):
        kafka = self._kafka
        asked = getattr(request, "principal_filter", None) or ""
        if not asked.startswith("LoginUse:"):
            return self._answer_as_kafka(request, version, principal, node)
        stored, kafka.acls = kafka.acls, list(self._list_uses(asked, node))
        try:
            return self._answer_as_kafka(request, version, principal, node)
        finally:
            kafka.acls = stored

    def _list_uses(self, asked, node):
        """A broker knows only the connections since its start."""
        now, connected, started = self._kafka.now(), self._list_connected(), self._kafka.brokers[node].started
        for acl in self._kafka.acls:
            if acl.principal == asked.replace("LoginUse:", "Login:"):
                seen = self._last_use.setdefault(acl.name, {"": now})
                seen |= {address: now for login, address in connected if login == acl.name}
                clients = {address: time for address, time in seen.items() if address and time >= started}
                for address, time in (clients or {"": max(seen[""], started)}).items():
                    host = f"{int((now - time) * 1000)} {address}".strip()
                    yield Acl("User", acl.name, "Literal", asked, host, "Describe", "Allow")
