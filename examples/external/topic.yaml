apiVersion: sluice.dev/v1alpha1
kind: Topic
metadata:
  name: shop-orders
spec:
  clusterRef:
    name: shared
  # A topic of this name that exists already is adopted: its records stay.
  topicName: shop.orders
  partitions: 12
  replicas: 3
  config:
    min.insync.replicas: "2"
