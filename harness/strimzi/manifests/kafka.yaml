# A team's repository before the move. The scenario without an authorizer removes each `authorization` field,
# except that of the KafkaUser `reports`.
apiVersion: kafka.strimzi.io/v1
kind: Kafka
metadata:
  name: my-cluster
spec:
  kafka:
    listeners:
      - {name: plain, port: 9092, type: internal, tls: false}
      - {name: tls, port: 9093, type: internal, tls: true, authentication: {type: tls}}
      - {name: scram, port: 9094, type: internal, tls: false, authentication: {type: scram-sha-512}}
      - name: external
        port: 9095
        type: nodeport
        tls: true
        authentication: {type: tls}
        configuration:
          brokers:
            - {broker: 0, advertisedHost: node.example.com}
    authorization:
      type: simple
      # No KafkaUser can have the name ANONYMOUS, so this is the usual way to keep a listener without authentication.
      superUsers: [ANONYMOUS, CN=auditor]
    config:
      default.replication.factor: 1
      min.insync.replicas: 1
      offsets.topic.replication.factor: 1
      offsets.topic.num.partitions: 4
      transaction.state.log.replication.factor: 1
      transaction.state.log.min.isr: 1
      transaction.state.log.num.partitions: 4
      group.initial.rebalance.delay.ms: 0
  entityOperator:
    topicOperator: {}
    userOperator: {}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: brokers
  labels: {strimzi.io/cluster: my-cluster}
spec:
  replicas: 1
  roles: [controller, broker]
  storage:
    type: jbod
    volumes:
      - {id: 0, type: persistent-claim, size: 1Gi, kraftMetadata: shared}
  resources:
    requests: {cpu: 50m, memory: 400Mi}
  jvmOptions:
    -Xms: 256m
    -Xmx: 256m
