# The group starts at the first record, whatever auto.offset.reset its clients have. Its lag is a metric.
apiVersion: sluice.dev/v1alpha1
kind: ConsumerGroup
metadata:
  name: departure-board
  namespace: sluice-demo
spec:
  clusterRef:
    name: demo
  topics:
    - departures-february
  lagObjective:
    maxRecords: 100000
