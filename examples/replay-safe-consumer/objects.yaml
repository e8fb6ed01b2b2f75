# The topics, the Users and the group of billing.py: docs/guides/replay-safe-consumers.md
# The topics have one replica, so that the example also runs on a single broker. In production, use three replicas
# and min.insync.replicas: "2", or the loss of a broker can lose invoices and dead letters that Kafka has acknowledged.
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata:
  name: orders
  namespace: shop
spec:
  clusterRef:
    name: demo
  partitions: 3
  partitioner: Murmur2
  replicas: 1
  config:
    min.insync.replicas: "1"
---
# The target for copies of orders. Only the group billing reads it.
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata:
  name: orders-replay
  namespace: shop
spec:
  clusterRef:
    name: demo
  partitions: 3
  partitioner: Murmur2
  replicas: 1
  config:
    min.insync.replicas: "1"
---
# A dead letter keeps the timestamp of its order, so a limited retention could delete it as soon as it is written.
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata:
  name: orders-dlq
  namespace: shop
spec:
  clusterRef:
    name: demo
  partitions: 1
  replicas: 1
  config:
    min.insync.replicas: "1"
    retention.ms: "-1"
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata:
  name: invoices
  namespace: shop
spec:
  clusterRef:
    name: demo
  partitions: 3
  partitioner: Murmur2
  replicas: 1
  config:
    min.insync.replicas: "1"
---
apiVersion: sluice.dev/v1alpha1
kind: User
metadata:
  name: billing
  namespace: shop
spec:
  clusterRef:
    name: demo
  authentication: SCRAM-SHA-512
  acls:
    - {resource: Topic, name: orders, operations: [Read]}
    - {resource: Topic, name: orders-replay, operations: [Read]}
    - {resource: Topic, name: orders-dlq, operations: [Write]}
    - {resource: Topic, name: invoices, operations: [Write]}
    - {resource: Group, name: billing, operations: [Read]}
---
# Writes the orders.
apiVersion: sluice.dev/v1alpha1
kind: User
metadata:
  name: checkout
  namespace: shop
spec:
  clusterRef:
    name: demo
  authentication: SCRAM-SHA-512
  acls:
    - {resource: Topic, name: orders, operations: [Write]}
---
# For people: kubectl sluice uses this User to read records, the group's offsets and the audit log.
apiVersion: sluice.dev/v1alpha1
kind: User
metadata:
  name: support
  namespace: shop
spec:
  clusterRef:
    name: demo
  authentication: SCRAM-SHA-512
  acls:
    - {resource: Topic, name: orders, pattern: Prefixed, operations: [Read]}
    - {resource: Topic, name: invoices, operations: [Read]}
    - {resource: Topic, name: sluice-replay-audit, operations: [Read]}
    - {resource: Topic, name: sluice-replay-ledger, operations: [Read]}
    - {resource: Topic, name: sluice-group-snapshots, operations: [Read]}
    - {resource: Group, name: billing, operations: [Describe]}
    - {resource: Cluster, operations: [Describe]}
---
apiVersion: sluice.dev/v1alpha1
kind: ConsumerGroup
metadata:
  name: billing
  namespace: shop
spec:
  clusterRef:
    name: demo
  topics: [orders, orders-replay]
  deadLetters:
    topic: orders-dlq
    format: Connect
    maxRecords: 5
