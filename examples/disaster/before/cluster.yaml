# One small Kafka node. More nodes would not help against the loss of all volumes.
apiVersion: sluice.dev/v1alpha1
kind: MessagingCluster
metadata:
  name: airport
  namespace: sluice-disaster
spec:
  nodePools:
    - name: nodes
      roles: [controller, broker]
      replicas: 1
      storage: {size: 2Gi}
      jvm: {heap: 320m}
      resources:
        requests: {cpu: 100m, memory: 640Mi}
        limits: {memory: 1Gi}
  config:
    auto.create.topics.enable: "false"
  listeners:
    # advertisedHost is where clients outside Kubernetes are sent to.
    - {name: outside, port: 9095, type: NodePort, authentication: TLS, advertisedHost: 127.0.0.1}
