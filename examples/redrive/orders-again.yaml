# Sends dead letters of a Kafka Connect sink back to their topics: docs/guides/redrive.md
apiVersion: sluice.dev/v1alpha1
kind: ReplayJob
metadata:
  name: orders-again
spec:
  clusterRef:
    name: demo
  mode: Redrive
  source:
    topic: orders-dlq
  redrive:
    format: Connect
    topics:
      - origin: orders
      - origin: payments
        target: payments-retry
    maxReplays: 3
    onUnroutable: Fail
  pace:
    recordsPerSecond: 500
