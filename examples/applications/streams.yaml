# Two Kafka Streams applications, their topics, and the producer of their input: docs/guides/applications.md
# The application clicks-teams processes exactly once. It joins each click with a global table, and counts by team.
apiVersion: sluice.dev/v1alpha1
kind: User
metadata: {name: clicks-teams}
spec:
  clusterRef: {name: demo}
  authentication: TLS
  acls:
    # Kafka Streams names its internal topics, its group and its transactional ids after application.id.
    - {resource: Topic, name: clicks-teams-, pattern: Prefixed, operations: [Create, Read, Write, Delete, DescribeConfigs]}
    - {resource: Group, name: clicks-teams, operations: [Read, DescribeConfigs]}
    - {resource: TransactionalId, name: clicks-teams-, pattern: Prefixed, operations: [Write]}
    - {resource: Topic, name: clicks, operations: [Read]}
    - {resource: Topic, name: team-members, operations: [Read]}
    - {resource: Topic, name: team-totals, operations: [Write]}
    - {resource: Topic, name: team-windows, operations: [Write]}
    - {resource: Topic, name: rejected-clicks, operations: [Write]}
---
# The application clicks-users processes at least once, so it needs no transactional ids. It counts by user.
apiVersion: sluice.dev/v1alpha1
kind: User
metadata: {name: clicks-users}
spec:
  clusterRef: {name: demo}
  authentication: TLS
  acls:
    - {resource: Topic, name: clicks-users-, pattern: Prefixed, operations: [Create, Read, Write, Delete, DescribeConfigs]}
    - {resource: Group, name: clicks-users, operations: [Read, DescribeConfigs]}
    - {resource: Topic, name: clicks, operations: [Read]}
    - {resource: Topic, name: user-totals, operations: [Write]}
---
apiVersion: sluice.dev/v1alpha1
kind: User
metadata: {name: website}
spec:
  clusterRef: {name: demo}
  authentication: TLS
  acls:
    - {resource: Topic, name: clicks, operations: [Write]}
    - {resource: Topic, name: team-members, operations: [Write]}
---
# Kafka Streams creates its changelogs and repartition topics, so only the other topics have Topic objects.
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: clicks}
spec: {clusterRef: {name: demo}, partitions: 2, replicas: 3}
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: team-members}
spec: {clusterRef: {name: demo}, partitions: 1, replicas: 3, config: {cleanup.policy: compact}}
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: team-totals}
spec: {clusterRef: {name: demo}, partitions: 1, replicas: 3, config: {cleanup.policy: compact}}
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: team-windows}
spec: {clusterRef: {name: demo}, partitions: 1, replicas: 3}
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: user-totals}
spec: {clusterRef: {name: demo}, partitions: 1, replicas: 3, config: {cleanup.policy: compact}}
---
apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata: {name: rejected-clicks}
spec: {clusterRef: {name: demo}, partitions: 1, replicas: 3}
