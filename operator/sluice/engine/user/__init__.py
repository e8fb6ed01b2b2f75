"""The reconciler of Users, which manages their credentials, and their ACLs and quotas in Kafka."""
