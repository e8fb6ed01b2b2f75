# The topics and the User of a Connect worker that copies the table public.orders with Debezium.
# See docs/guides/applications.md.
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: connect-configs, namespace: kafka}
spec: {clusterRef: {name: demo}, partitions: 1, replicas: 3, config: {cleanup.policy: compact}}
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: connect-offsets, namespace: kafka}
spec: {clusterRef: {name: demo}, partitions: 6, replicas: 3, config: {cleanup.policy: compact}}
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: connect-status, namespace: kafka}
spec: {clusterRef: {name: demo}, partitions: 3, replicas: 3, config: {cleanup.policy: compact}}
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: connect-status-2, namespace: kafka}  # remains empty until the workers start in a new cluster
spec: {clusterRef: {name: demo}, partitions: 3, replicas: 3, config: {cleanup.policy: compact}}
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: sales.public.orders, namespace: kafka}  # the source's topic.prefix, the schema and the table
spec: {clusterRef: {name: demo}, partitions: 3, replicas: 3, config: {cleanup.policy: compact}}
---
apiVersion: sluice.dev/v1alpha1
kind: User
metadata: {name: connect, namespace: kafka}
spec:
  clusterRef: {name: demo}
  authentication: TLS
  acls:
    - {resource: Topic, name: connect-, pattern: Prefixed, operations: [Read, Write, DescribeConfigs]}
    - {resource: Group, name: connect-, pattern: Prefixed, operations: [Read]}
    - {resource: TransactionalId, name: connect-, pattern: Prefixed, operations: [Write]}
    - {resource: Topic, name: sales., pattern: Prefixed, operations: [Read, Write]}
