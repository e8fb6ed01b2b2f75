apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    sluice.dev/design: 284f821385
    sluice.dev/revision: 418d469aea
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: sluice
    app.kubernetes.io/name: kafka
    sluice.dev/broker: 'true'
    sluice.dev/cluster: demo
    sluice.dev/controller: 'true'
    sluice.dev/node-id: '0'
    sluice.dev/pool: nodes
  name: demo-nodes-0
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
      sluice.dev/node-id: '0'
  serviceName: demo-nodes
  template:
    metadata:
      annotations:
        example.com/scrape: 'true'
        sluice.dev/revision: 418d469aea
      labels:
        app.kubernetes.io/instance: demo
        app.kubernetes.io/managed-by: sluice
        app.kubernetes.io/name: kafka
        sluice.dev/broker: 'true'
        sluice.dev/cluster: demo
        sluice.dev/controller: 'true'
        sluice.dev/node-id: '0'
        sluice.dev/pool: nodes
        team: data
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: topology.kubernetes.io/zone
                    operator: In
                    values:
                      - zone-a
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
              value: '0'
            - name: PROCESS_ROLES
              value: broker,controller
            - name: KAFKA_HEAP_OPTS
              value: -Xms1024m -Xmx1024m
            - name: KAFKA_JVM_OPTS
              value: -XX:+AlwaysPreTouch
          image: localhost/sluice/broker:1-kafka-4.4.0
          imagePullPolicy: IfNotPresent
          livenessProbe:
            failureThreshold: 6
            periodSeconds: 15
            tcpSocket:
              port: replication
            timeoutSeconds: 10
          name: kafka
          ports:
            - containerPort: 9090
              name: controller
              protocol: TCP
            - containerPort: 9091
              name: replication
              protocol: TCP
            - containerPort: 9093
              name: client-tls
              protocol: TCP
            - containerPort: 9094
              name: client-scram
              protocol: TCP
            - containerPort: 9095
              name: client-outside
              protocol: TCP
            - containerPort: 9404
              name: metrics
              protocol: TCP
          readinessProbe:
            failureThreshold: 2
            periodSeconds: 5
            tcpSocket:
              port: replication
            timeoutSeconds: 3
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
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
              port: replication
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
      imagePullSecrets:
        - name: registry
      nodeSelector:
        disk: ssd
      priorityClassName: high
      securityContext:
        fsGroup: 1001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1001
        runAsNonRoot: true
        runAsUser: 1001
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 45
      tolerations:
        - key: dedicated
          operator: Exists
      topologySpreadConstraints:
        - labelSelector: {}
          maxSkew: 1
          topologyKey: zone
          whenUnsatisfiable: ScheduleAnyway
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-demo-nodes-0
        - configMap:
            name: demo-nodes-0-config-0
          name: config
        - name: tls
          secret:
            defaultMode: 288
            secretName: demo-nodes-0-tls-0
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
    advertised.listeners=REPLICATION://demo-nodes-0-0.demo-nodes.here.svc:9091,TLS://pod.example:9093,SCRAM://pod.example:9094,OUTSIDE://host.example:31001,CONTROLLER://demo-nodes-0-0.demo-nodes.here.svc:9090
    allow.everyone.if.no.acl.found=false
    authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
    auto.create.topics.enable=false
    auto.include.jmx.reporter=true
    broker.rack=zone-a
    controller.listener.names=CONTROLLER
    controller.quorum.bootstrap.servers=demo-nodes-0-0.demo-nodes.here.svc:9090,demo-c-100-0.demo-nodes.here.svc:9090
    controller.quorum.election.timeout.ms=500
    controller.quorum.fetch.timeout.ms=900
    default.replication.factor=3
    inter.broker.listener.name=REPLICATION
    kafka.metrics.reporters=io.strimzi.kafka.metrics.YammerPrometheusMetricsReporter
    listener.name.controller.ssl.client.auth=required
    listener.name.controller.ssl.keystore.location=/etc/kafka/tls/keystore.pem
    listener.name.controller.ssl.keystore.type=PEM
    listener.name.controller.ssl.truststore.location=/etc/kafka/tls/cluster-ca.pem
    listener.name.controller.ssl.truststore.type=PEM
    listener.name.outside.ssl.client.auth=required
    listener.name.outside.ssl.keystore.location=/etc/kafka/tls/keystore.pem
    listener.name.outside.ssl.keystore.type=PEM
    listener.name.outside.ssl.truststore.location=/etc/kafka/tls/clients-ca.pem
    listener.name.outside.ssl.truststore.type=PEM
    listener.name.replication.ssl.client.auth=required
    listener.name.replication.ssl.keystore.location=/etc/kafka/tls/keystore.pem
    listener.name.replication.ssl.keystore.type=PEM
    listener.name.replication.ssl.truststore.location=/etc/kafka/tls/cluster-ca.pem
    listener.name.replication.ssl.truststore.type=PEM
    listener.name.scram.sasl.enabled.mechanisms=SCRAM-SHA-512
    listener.name.scram.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
    listener.name.scram.ssl.keystore.location=/etc/kafka/tls/keystore.pem
    listener.name.scram.ssl.keystore.type=PEM
    listener.name.tls.ssl.client.auth=required
    listener.name.tls.ssl.keystore.location=/etc/kafka/tls/keystore.pem
    listener.name.tls.ssl.keystore.type=PEM
    listener.name.tls.ssl.truststore.location=/etc/kafka/tls/clients-ca.pem
    listener.name.tls.ssl.truststore.type=PEM
    listener.security.protocol.map=REPLICATION:SSL,TLS:SSL,SCRAM:SASL_SSL,OUTSIDE:SSL,CONTROLLER:SSL
    listeners=REPLICATION://:9091,TLS://:9093,SCRAM://:9094,OUTSIDE://:9095,CONTROLLER://:9090
    log.dirs=/var/lib/kafka/data
    metric.reporters=io.strimzi.kafka.metrics.KafkaPrometheusMetricsReporter
    node.id=0
    num.partitions=6
    offsets.retention.minutes=129600
    offsets.topic.replication.factor=3
    process.roles=broker,controller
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
    sluice.dev/broker: 'true'
    sluice.dev/cluster: demo
    sluice.dev/controller: 'true'
    sluice.dev/node-id: '0'
    sluice.dev/part: config
    sluice.dev/pool: nodes
  name: demo-nodes-0-config-36e5755ac3
  namespace: here
  ownerReferences:
    - apiVersion: sluice.dev/v1alpha1
      kind: MessagingCluster
      name: demo
      uid: u-1
