# The label selects this Topic for the Archive.
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata:
  name: departures
  namespace: sluice-disaster
  labels: {archive: "yes"}
spec:
  clusterRef: {name: airport}
  partitions: 6
  replicas: 1
  config:
    retention.ms: "-1"  # the flights are of 2013
---
# startPosition is for a group without offsets, so it doesn't move the restored ones.
apiVersion: sluice.dev/v1alpha1
kind: ConsumerGroup
metadata:
  name: departure-board
  namespace: sluice-disaster
spec:
  clusterRef: {name: airport}
  topics: [departures]
---
# Writes and reads the flights. Its Secret is lost in the disaster, and it gets a new certificate.
apiVersion: sluice.dev/v1alpha1
kind: User
metadata:
  name: tower
  namespace: sluice-disaster
spec:
  clusterRef: {name: airport}
  authentication: TLS
  acls:
    - {resource: Topic, name: departures, operations: [Read, Write]}
    - {resource: Group, name: departure-board, operations: [Read]}
