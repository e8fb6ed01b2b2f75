apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: visits
  labels: {strimzi.io/cluster: my-cluster}
spec: {partitions: 2, replicas: 1}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: clicks
  labels: {strimzi.io/cluster: my-cluster}
spec: {partitions: 2, replicas: 1}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: invoices
  labels: {strimzi.io/cluster: my-cluster}
spec: {partitions: 2, replicas: 1}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: parcels
  labels: {strimzi.io/cluster: my-cluster}
spec: {partitions: 2, replicas: 1}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: team-members
  labels: {strimzi.io/cluster: my-cluster}
spec: {partitions: 1, replicas: 1, config: {cleanup.policy: compact}}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: team-totals
  labels: {strimzi.io/cluster: my-cluster}
spec: {partitions: 1, replicas: 1, config: {cleanup.policy: compact}}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata:
  name: team-windows
  labels: {strimzi.io/cluster: my-cluster}
spec: {partitions: 1, replicas: 1}
