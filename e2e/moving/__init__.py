"""The parts of the scenario in which clients move from Strimzi to Sluice: the clients, their auditor and the guide."""
