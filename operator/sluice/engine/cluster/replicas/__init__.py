"""The steps that move replicas and leaders between brokers, for drains, rebalances and changes of the brokers."""
