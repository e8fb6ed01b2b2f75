"""The admin client, which sends Kafka's administrative requests for topics, groups, ACLs and the cluster."""
