# Writes the events. Certificate, key and ready client configurations come in Secret airport-kafka.
apiVersion: sluice.dev/v1alpha1
kind: User
metadata:
  name: airport
  namespace: sluice-demo
spec:
  clusterRef:
    name: demo
  authentication: TLS
  acls:
    - resource: Topic
      name: departures
      operations: [Write]
---
# Reads every topic whose name starts with departures, as group departure-board, and the audit log.
apiVersion: sluice.dev/v1alpha1
kind: User
metadata:
  name: auditor
  namespace: sluice-demo
spec:
  clusterRef:
    name: demo
  authentication: TLS
  acls:
    - resource: Topic
      name: departures
      pattern: Prefixed
      operations: [Read]
    - resource: Group
      name: departure-board
      operations: [Read]
    - resource: Topic
      name: sluice-replay-audit
      operations: [Read]
---
# Reads the same topics, but with a password: for the listener scram.
apiVersion: sluice.dev/v1alpha1
kind: User
metadata:
  name: board
  namespace: sluice-demo
spec:
  clusterRef:
    name: demo
  authentication: SCRAM-SHA-512
  acls:
    - resource: Topic
      name: departures
      pattern: Prefixed
      operations: [Read]
    - resource: Group
      name: departure-board
      operations: [Read]
---
# Sees every topic and group, but no record. kubectl sluice and the dashboard use it for their lists.
apiVersion: sluice.dev/v1alpha1
kind: User
metadata:
  name: viewer
  namespace: sluice-demo
spec:
  clusterRef:
    name: demo
  authentication: TLS
  acls:
    - resource: Topic
      name: "*"
      operations: [Describe, DescribeConfigs]
    - resource: Group
      name: "*"
      operations: [Describe]
    - resource: Cluster
      operations: [Describe]
