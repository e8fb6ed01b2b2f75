apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    sluice.dev/design: 9e17bd3cf6
    sluice.dev/revision: b06fec8c28
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: sluice
    app.kubernetes.io/name: kafka
    sluice.dev/cluster: demo
    sluice.dev/controller: 'true'
    sluice.dev/node-id: '100'
    sluice.dev/pool: c
  name: demo-c-100
  namespace: here
  ownerReferences:
    - apiVersion: sluice.dev/v1alpha1
      kind: MessagingCluster
      name: demo
      uid: u-1
spec:
  podManagementPolicy: Parallel
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kafka
      sluice.dev/cluster: demo
      sluice.dev/node-id: '100'
  serviceName: demo-nodes
  template:
    metadata:
      annotations:
        sluice.dev/revision: b06fec8c28
      labels:
        app.kubernetes.io/instance: demo
        app.kubernetes.io/managed-by: sluice
        app.kubernetes.io/name: kafka
        sluice.dev/cluster: demo
        sluice.dev/controller: 'true'
        sluice.dev/node-id: '100'
        sluice.dev/pool: c
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: kafka
                    sluice.dev/cluster: demo
                topologyKey: kubernetes.io/hostname
              weight: 100
      automountServiceAccountToken: false
      containers:
        - env:
            - name: NODE_ID
              value: '100'
            - name: PROCESS_ROLES
              value: controller
            - name: KAFKA_HEAP_OPTS
              value: -Xms400m -Xmx400m
          image: localhost/sluice/broker:1-kafka-4.4.0
          imagePullPolicy: IfNotPresent
          lifecycle:
            preStop:
              exec:
                command:
                  - sleep
                  - '10'
          livenessProbe:
            failureThreshold: 6
            periodSeconds: 15
            tcpSocket:
              port: controller
            timeoutSeconds: 10
          name: kafka
          ports:
            - containerPort: 9090
              name: controller
              protocol: TCP
            - containerPort: 9404
              name: metrics
              protocol: TCP
          readinessProbe:
            failureThreshold: 2
            periodSeconds: 5
            tcpSocket:
              port: controller
            timeoutSeconds: 3
          resources:
            requests:
              memory: 912Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
            readOnlyRootFilesystem: true
          startupProbe:
            failureThreshold: 3600
            periodSeconds: 2
            tcpSocket:
              port: controller
            timeoutSeconds: 2
          volumeMounts:
            - mountPath: /var/lib/kafka
              name: data
            - mountPath: /etc/kafka/config
              name: config
              readOnly: true
            - mountPath: /etc/kafka/tls
              name: tls
              readOnly: true
            - mountPath: /etc/kafka/identity
              name: identity
              readOnly: true
            - mountPath: /tmp
              name: tmp
      enableServiceLinks: false
      securityContext:
        fsGroup: 1001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1001
        runAsNonRoot: true
        runAsUser: 1001
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 600
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-demo-c-100
        - configMap:
            name: demo-c-100-config-0
          name: config
        - name: tls
          secret:
            defaultMode: 288
            secretName: demo-c-100-tls-0
        - name: identity
          secret:
            defaultMode: 288
            secretName: demo-identity
        - emptyDir:
            sizeLimit: 256Mi
          name: tmp
  updateStrategy:
    type: OnDelete
---
apiVersion: v1
data:
  server.properties: |
    advertised.listeners=CONTROLLER://demo-c-100-0.demo-nodes.here.svc:9090
    allow.everyone.if.no.acl.found=false
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
    auto.create.topics.enable=false
    auto.include.jmx.reporter=true
    controller.listener.names=CONTROLLER
    controller.quorum.bootstrap.servers=demo-nodes-0-0.demo-nodes.here.svc:9090,demo-c-100-0.demo-nodes.here.svc:9090
    controller.quorum.election.timeout.ms=500
    controller.quorum.fetch.timeout.ms=1000
    default.replication.factor=3
    inter.broker.listener.name=REPLICATION
    kafka.metrics.reporters=io.strimzi.kafka.metrics.YammerPrometheusMetricsReporter
    listener.name.controller.ssl.client.auth=required
    listener.name.controller.ssl.keystore.location=/etc/kafka/tls/keystore.pem
    listener.name.controller.ssl.keystore.type=PEM
    listener.name.controller.ssl.truststore.location=/etc/kafka/tls/cluster-ca.pem
    listener.name.controller.ssl.truststore.type=PEM
    listener.name.replication.ssl.client.auth=required
    listener.name.replication.ssl.keystore.location=/etc/kafka/tls/keystore.pem
    listener.name.replication.ssl.keystore.type=PEM
    listener.name.replication.ssl.truststore.location=/etc/kafka/tls/cluster-ca.pem
    listener.name.replication.ssl.truststore.type=PEM
    listener.security.protocol.map=CONTROLLER:SSL,REPLICATION:SSL
    listeners=CONTROLLER://:9090
    log.dirs=/var/lib/kafka/data
    metric.reporters=io.strimzi.kafka.metrics.KafkaPrometheusMetricsReporter
    node.id=100
    num.partitions=6
    offsets.retention.minutes=129600
    offsets.topic.replication.factor=3
    process.roles=controller
    prometheus.metrics.reporter.listener=http://:9404
    prometheus.metrics.reporter.listener.enable=true
    replica.fetch.backoff.ms=100
    replica.fetch.wait.max.ms=100
    sasl.enabled.mechanisms=SCRAM-SHA-512
    share.coordinator.state.topic.min.isr=2
    share.coordinator.state.topic.replication.factor=3
    socket.connection.setup.timeout.ms=1000
    ssl.endpoint.identification.algorithm=https
    ssl.principal.mapping.rules=RULE:^CN=([^,]+).*$/$1/,DEFAULT
    super.users=User:sluice-node;User:sluice-operator
    transaction.state.log.min.isr=2
    transaction.state.log.replication.factor=3
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: sluice
    app.kubernetes.io/name: kafka
    sluice.dev/cluster: demo
    sluice.dev/controller: 'true'
    sluice.dev/node-id: '100'
    sluice.dev/part: config
    sluice.dev/pool: c
  name: demo-c-100-config-e4d142bfe3
  namespace: here
  ownerReferences:
    - apiVersion: sluice.dev/v1alpha1
      kind: MessagingCluster
      name: demo
      uid: u-1
