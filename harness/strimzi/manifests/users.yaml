apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: billing
  labels: {strimzi.io/cluster: my-cluster}
spec:
  authentication: {type: scram-sha-512}
  authorization:
    type: simple
    acls:
      - {resource: {type: topic, name: clicks}, operations: [Read]}
      - {resource: {type: topic, name: invoices}, operations: [Write]}
      - {resource: {type: group, name: billing}, operations: [Read]}
      - {resource: {type: transactionalId, name: billing}, operations: [Write]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: shipping
  labels: {strimzi.io/cluster: my-cluster}
spec:
  authentication: {type: tls}
  authorization:
    type: simple
    acls:
      - {resource: {type: topic, name: invoices}, operations: [Read]}
      - {resource: {type: topic, name: parcels}, operations: [Write]}
      - {resource: {type: group, name: shipping}, operations: [Read]}
      - {resource: {type: transactionalId, name: shipping}, operations: [Write]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: clicks-teams
  labels: {strimzi.io/cluster: my-cluster}
spec:
  authentication: {type: tls}
  authorization:
    type: simple
    acls:
      - resource: {type: topic, name: clicks-teams-, patternType: prefix}
        operations: [Create, Read, Write, Delete, DescribeConfigs]
      - {resource: {type: group, name: clicks-teams}, operations: [Read, DescribeConfigs]}
      - {resource: {type: transactionalId, name: clicks-teams-, patternType: prefix}, operations: [Write]}
      - {resource: {type: topic, name: clicks}, operations: [Read]}
      - {resource: {type: topic, name: team-members}, operations: [Read]}
      - {resource: {type: topic, name: team-totals}, operations: [Write]}
      - {resource: {type: topic, name: team-windows}, operations: [Write]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: auditor
  labels: {strimzi.io/cluster: my-cluster}
spec:
  authentication: {type: tls}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: reports
  labels: {strimzi.io/cluster: my-cluster}
spec:
  authentication: {type: scram-sha-512}
  authorization:
    type: simple
    acls:
      - {resource: {type: topic, name: invoices}, operations: [Read]}
