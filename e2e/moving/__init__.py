"""The parts of the scenario in which clients move from Strimzi to Sluice: the old cluster, its clients, the guide."""
