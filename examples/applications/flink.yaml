# The topics and the User of a Flink job that writes its results exactly once. See docs/guides/applications.md.
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: visits, namespace: kafka}
spec: {clusterRef: {name: demo}, partitions: 3, replicas: 3}
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: numbered-visits, namespace: kafka}
spec: {clusterRef: {name: demo}, partitions: 3, replicas: 3}
---
apiVersion: sluice.dev/v1alpha1
kind: User
metadata: {name: number-visits, namespace: kafka}
spec:
  clusterRef: {name: demo}
  authentication: TLS
  acls:
    - {resource: Topic, name: visits, operations: [Read]}
    - {resource: Topic, name: numbered-visits, operations: [Write]}
    - {resource: Group, name: number-visits, operations: [Read]}
    - {resource: TransactionalId, name: number-visits-, pattern: Prefixed, operations: [Write]}
---
apiVersion: sluice.dev/v1alpha1
kind: User
metadata: {name: visits-producer, namespace: kafka}
spec:
  clusterRef: {name: demo}
  authentication: TLS
  acls:
    - {resource: Topic, name: visits, operations: [Write]}
