# Three Kafka nodes that are broker and controller at once, small enough for a laptop.
apiVersion: sluice.dev/v1alpha1
kind: MessagingCluster
metadata:
  name: demo
  namespace: sluice-demo
spec:
  version: 4.4.0
  nodePools:
    - name: nodes
      roles: [controller, broker]
      replicas: 3
      storage:
        size: 2Gi
      jvm:
        heap: 320m
      resources:
        requests:
          cpu: 100m
          memory: 640Mi
        limits:
          memory: 1Gi
  config:
    auto.create.topics.enable: "false"
  listeners:
    # Inside the Kubernetes cluster, by client certificate.
    - name: tls
      port: 9093
      authentication: TLS
    # Inside the Kubernetes cluster, by password.
    - name: scram
      port: 9094
      authentication: SCRAM-SHA-512
    # From outside, by client certificate, at a port of every Kubernetes node.
    # advertisedHost is where clients are sent to: see Kustomization for setting your own.
    - name: outside
      port: 9095
      type: NodePort
      authentication: TLS
      advertisedHost: 127.0.0.1
