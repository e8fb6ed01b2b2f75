"""The own settings of a topic, the overrides that lie on them for a while, and the plan that respects both."""
