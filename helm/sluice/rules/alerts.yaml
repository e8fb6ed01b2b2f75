# Alerts, as any Prometheus reads them (`rule_files`); the chart makes a PrometheusRule of this same file.
# Tested by tests/integration/chart/rules. Each has a page in docs/runbooks: give `runbook_url` the address at which you keep
# them (the chart: metrics.prometheusRule.runbooks).
# tests/integration/chart/test_condition_alerts.py lists the conditions that raise no alert, and why.
#
# `sluice_…` are the operator's metrics, `kafka_…` those of the nodes, which need the labels `namespace` and `cluster`.
# The group sluice-kafka uses the latter only.
# Everything is summed over pods: another replica may have taken the lead meanwhile.
groups:
  - name: sluice-probe
    rules:
      # Share of the probe's rounds that failed, or took more than half a second until the record was read back. A broker
      # that doesn't lead its partition isn't asked: that a broker is down is another alert.
      - record: sluice:probe_bad:ratio_rate5m
        expr: |
          1 - sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_bucket{le="0.5"}[5m]))
            / (
              sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[5m]))
              + (
                sum by (namespace, cluster) (rate(sluice_probe_errors_total{operation=~"produce|end_to_end"}[5m]))
                or 0 * sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[5m]))
              )
            )
      - record: sluice:probe_bad:ratio_rate30m
        expr: |
          1 - sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_bucket{le="0.5"}[30m]))
            / (
              sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[30m]))
              + (
                sum by (namespace, cluster) (rate(sluice_probe_errors_total{operation=~"produce|end_to_end"}[30m]))
                or 0 * sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[30m]))
              )
            )
      - record: sluice:probe_bad:ratio_rate1h
        expr: |
          1 - sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_bucket{le="0.5"}[1h]))
            / (
              sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[1h]))
              + (
                sum by (namespace, cluster) (rate(sluice_probe_errors_total{operation=~"produce|end_to_end"}[1h]))
                or 0 * sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[1h]))
              )
            )
      - record: sluice:probe_bad:ratio_rate6h
        expr: |
          1 - sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_bucket{le="0.5"}[6h]))
            / (
              sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[6h]))
              + (
                sum by (namespace, cluster) (rate(sluice_probe_errors_total{operation=~"produce|end_to_end"}[6h]))
                or 0 * sum by (namespace, cluster) (rate(sluice_probe_end_to_end_seconds_count[6h]))
              )
            )
      - alert: SluiceErrorBudgetBurn
        expr: |
          (sluice:probe_bad:ratio_rate1h > 14.4 * 0.001 and sluice:probe_bad:ratio_rate5m > 14.4 * 0.001)
          or (sluice:probe_bad:ratio_rate6h > 6 * 0.001 and sluice:probe_bad:ratio_rate30m > 6 * 0.001)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: writes are failing or slow"
          description: >-
            {{ $value | humanizePercentage }} of the test records that Sluice writes to this cluster fail, or take more
            than 0.5 s to be written and read back. The objective is that 99.9% succeed in time, and at this rate the
            month's error budget will be used up within days. The share of failed or slow records is more than 14.4
            times the allowed share over both the last hour and the last five minutes, or more than 6 times over both
            the last six hours and the last 30 minutes.
          runbook_url: docs/runbooks/SluiceErrorBudgetBurn.md
      # A broker that is only being made has never worked: that it doesn't come up is told by SluiceObjectNotReady. Who
      # takes the lead counts from 0, so it is enough that any replica saw it work within a day, or that this alert
      # fired within an hour: it goes on for as long as the broker is down.
      - alert: SluiceBrokerDown
        expr: |
          sum by (namespace, cluster, broker) (increase(sluice_probe_errors_total{broker!=""}[5m])) > 0
          unless
          sum by (namespace, cluster, broker) (increase(sluice_probe_end_to_end_seconds_count[5m])) > 0
          and
          (
            max by (namespace, cluster, broker) (max_over_time(sluice_probe_end_to_end_seconds_count[1d] offset 10m)) > 0
            or
            max by (namespace, cluster, broker) (max_over_time(ALERTS{alertname="SluiceBrokerDown", alertstate="firing"}[1h]))
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: broker {{ $labels.broker }} isn't accepting writes"
          description: >-
            For five minutes, Sluice hasn't been able to write a test record through this broker and read it back. The
            broker is down, isn't the leader of any partition, or is rejecting requests. Other brokers take over its
            partitions if they have in-sync replicas of them.
          runbook_url: docs/runbooks/SluiceBrokerDown.md
  - name: sluice-kafka
    rules:
      - alert: SluicePartitionsUnavailable
        expr: |
          max by (namespace, cluster) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
          or
          sum by (namespace, cluster) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: some partitions aren't accepting writes"
          description: >-
            {{ $value }} partitions have no leader, or have fewer in-sync replicas than min.insync.replicas requires.
            Producers that use acks=all can't write to these partitions.
          runbook_url: docs/runbooks/SluicePartitionsUnavailable.md
      - alert: SluiceReplicasMissing
        expr: |
          sum by (namespace, cluster) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: some partitions are under-replicated"
          description: >-
            {{ $value }} partitions have had replicas that are out of sync for 15 minutes. One more failure could stop
            writes to these partitions, so Sluice postpones restarts of Kafka nodes until it is safe.
          runbook_url: docs/runbooks/SluiceReplicasMissing.md
      # Only controllers have this metric. When all of them are down, the brokers' metrics stand in for a count of 0.
      - alert: SluiceNoController
        expr: |
          sum by (namespace, cluster) (kafka_controller_kafkacontroller_activecontrollercount) != 1
          or
          0 * sum by (namespace, cluster) (kafka_server_replicamanager_underreplicatedpartitions)
          unless
          sum by (namespace, cluster) (kafka_controller_kafkacontroller_activecontrollercount)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }} has no single active controller"
          description: >-
            {{ $value }} controllers report that they are the active controller, but there should be exactly one. The
            brokers continue to serve clients, but Kafka can't elect new partition leaders or create topics.
          runbook_url: docs/runbooks/SluiceNoController.md
  - name: sluice-operator
    rules:
      - alert: SluiceWithoutLeader
        expr: |
          sum by (namespace, job) (sluice_leader) != 1
          or
          absent(sluice_leader)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The Sluice operator has no leader"
          description: >-
            Kafka keeps running, but without a leader the operator doesn't change topics, restart Kafka nodes or start
            replays. It doesn't run its health probe for the brokers either, so other alerts may fail to fire.
          runbook_url: docs/runbooks/SluiceWithoutLeader.md
      # Kafka's metrics come by another way than the operator's. Without them the alerts of sluice-kafka never fire.
      - alert: SluiceKafkaMetricsMissing
        expr: |
          max by (namespace, cluster) (sluice_disk_size_bytes)
          unless
          max by (namespace, cluster) (kafka_server_replicamanager_underreplicatedpartitions)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Metrics are missing for the Kafka nodes{{ with $labels.cluster }} of MessagingCluster {{ . }}{{ end }} in Namespace {{ $labels.namespace }}"
          description: >-
            Prometheus hasn't received metrics from these Kafka nodes for 15 minutes. Without these metrics, the alerts
            for unavailable partitions, under-replicated partitions and a missing active controller can't fire.
          runbook_url: docs/runbooks/SluiceKafkaMetricsMissing.md
      # One series for each disk, whichever replica of the operator has measured it: its slope goes through all of them.
      - record: sluice:disk_free:bytes
        expr: min by (namespace, cluster, broker) (sluice_disk_free_bytes)
      - record: sluice:disk_free:ratio
        expr: sluice:disk_free:bytes / min by (namespace, cluster, broker) (sluice_disk_size_bytes)
      - alert: SluiceDiskFilling
        expr: |
          sluice:disk_free:ratio < 0.1
          or
          sluice:disk_free:ratio
            and predict_linear(sluice:disk_free:bytes[6h], 3 * 86400) < 0
            and sluice:disk_free:bytes offset 1h
            unless on (namespace, cluster, broker) sluice_disk_growth_left_bytes > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: the disk of broker {{ $labels.broker }} is filling up"
          description: >-
            {{ $value | humanizePercentage }} of the disk is free. The disk is either nearly full, or will be full
            within three days at the rate of the last few hours. A broker stops when its disk is full.
          runbook_url: docs/runbooks/SluiceDiskFilling.md
      # Each broker has a window of its own, so that a rolling restart doesn't add up to an alert.
      - alert: SluiceDiskNotMeasured
        expr: |
          count by (namespace, cluster) (
            max by (namespace, cluster, broker) (max_over_time(sluice_disk_measured[15m])) == 0
            and on (namespace, cluster, broker) sluice_disk_measured
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: Sluice can't measure the disks of brokers"
          description: >-
            Sluice can't warn you before these disks are full, or expand their volumes in time. Either a broker or Kafka
            doesn't respond, or the cluster is paused or can't be reconciled. The cluster's Ready condition reports the
            cause.
          runbook_url: docs/runbooks/SluiceDiskNotMeasured.md
      - alert: SluiceVolumesCannotGrow
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{type="VolumesCanGrow", status="False"})
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.name }}: Sluice can't expand volumes, or they will soon reach their limit"
          description: >-
            Volumes have reached storage.growTo or are close to it, or Kubernetes or the storage driver doesn't expand
            them. A broker stops when its disk is full. The cluster's VolumesCanGrow condition lists the volumes and the
            cause.
          runbook_url: docs/runbooks/SluiceVolumesCannotGrow.md
      - alert: SluiceStrayFoldersKept
        expr: |
          max by (namespace, cluster, broker) (sluice_stray_bytes) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Broker {{ $labels.broker }} of {{ $labels.namespace }}/{{ $labels.cluster }} has stray folders that Sluice doesn't delete"
          description: >-
            The folders contain replicas that Kafka no longer uses, and may be the only copy of their records. The
            cluster's status.strayFolders field lists the folders, and why they are kept.
          runbook_url: docs/runbooks/SluiceStrayFoldersKept.md
      - alert: SluiceReconcileFailing
        expr: |
          sum by (kind) (increase(sluice_reconciles_total{outcome="error"}[15m])) > 2
          or
          max by (kind) (min_over_time(sluice_queue_depth[30m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Sluice is failing to reconcile {{ $labels.kind }} objects"
          description: >-
            The operator repeatedly fails to reconcile objects of this kind, or its work queue for this kind hasn't been
            empty for half an hour. The usual causes are that Kafka or the Kubernetes API server doesn't respond, or
            that Sluice has a bug.
          runbook_url: docs/runbooks/SluiceReconcileFailing.md
      - alert: SluiceObjectNotReady
        expr: |
          max by (kind, namespace, name) (
            sluice_object_ready{kind!="ReplayJob", reason!~"Rolling|RollBlocked|Upgrad.*|ClientsFailing|SickLeader"} == 0
            unless sluice_object_ready{kind!="Erasure", reason="Standby"}
            unless (
              sluice_object_ready{kind="MessagingCluster", reason="Restoring"}
              and on (namespace, name) label_replace(sluice_standby_filling == 1, "name", "$1", "cluster", "(.*)")
            )
          )
          or
          time() - max by (kind, namespace, name) (sluice_last_successful_reconcile_timestamp_seconds) > 3600
            and on (kind, namespace, name) sluice_object_ready == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} isn't ready"
          description: >-
            The object's Ready condition hasn't been True for 15 minutes, or the operator hasn't reconciled the object
            for an hour. The operator normally reconciles every object at least every 15 minutes.
          runbook_url: docs/runbooks/SluiceObjectNotReady.md
      - alert: SluiceCheckUnknown
        expr: |
          max by (kind, namespace, name, type) (
            sluice_object_condition_failing{
              kind=~"Topic|ConsumerGroup|Archive", status="Unknown", type!~"SnapshotsTaken|Verified|Locked",
              reason!~"ReadOnly|Progressing|NoEvidence|UnknownPartitioner|PartitionsAdded"
            }
            unless sluice_object_condition_failing{type="SchemaReady", reason="RegistryUnreachable"}
          )
            and on (kind, namespace, name) sluice_object_ready == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Sluice can't check {{ $labels.type }} for {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}"
          description: >-
            The alerts that depend on this check can't fire. The message of the object's {{ $labels.type }} condition
            explains the cause.
          runbook_url: docs/runbooks/SluiceCheckUnknown.md
      - alert: SluiceClusterSettingNotApplied
        expr: |
          max by (kind, namespace, name, type) (
            sluice_object_condition_failing{
              kind="MessagingCluster", type=~"LogLevelsApplied|OpenListenersSupported|BootstrapServicesReady", status="False",
              reason!="ConfirmationRequired"
            }
            unless sluice_object_condition_failing{type="BootstrapServicesReady", reason="Conflict"}
          )
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.name }}: a part of the spec isn't in effect ({{ $labels.type }})"
          description: >-
            For an hour, Sluice hasn't been able to apply the cluster's log levels, to open a listener without
            authentication, or to provide a bootstrap Service. Clients that need this listener or Service can't use the
            cluster. See the cluster's {{ $labels.type }} condition for the cause.
          runbook_url: docs/runbooks/SluiceClusterSettingNotApplied.md
      - alert: SluiceBootstrapNameTaken
        expr: |
          max by (kind, namespace, name) (
            sluice_object_condition_failing{
              kind="MessagingCluster", type="BootstrapServicesReady", status="False", reason="Conflict"
            }
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.name }}: another Service has the cluster's bootstrap name"
          description: >-
            A name in spec.bootstrapServices belongs to another Service, for example because Strimzi was resumed after
            a move. Clients that connect to this name may read from and write to the previous Kafka cluster. The message
            of the cluster's BootstrapServicesReady condition shows which Service is affected.
          runbook_url: docs/runbooks/SluiceBootstrapNameTaken.md
      - alert: SluiceSickLeader
        expr: max by (kind, namespace, name) (sluice_object_ready{kind="MessagingCluster", reason="SickLeader"} == 0)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: a leader doesn't serve its followers"
          description: >-
            A broker sends heartbeats, but is the only in-sync replica of partitions that it leads, so they refuse
            writes with acks=all. Restart that broker with `kubectl sluice node restart`. The alert also fires while
            Sluice keeps such a broker stopped. The message of the cluster's Ready condition names the broker.
          runbook_url: docs/runbooks/SluiceSickLeader.md
      - alert: SluiceCanaryClientsFailing
        expr: max by (kind, namespace, name) (sluice_object_ready{kind="MessagingCluster", reason="ClientsFailing"} == 0)
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: clients fail on the upgraded brokers"
          description: >-
            Sluice has paused an upgrade, because the upgraded brokers refuse clients, or offsets have stopped growing
            on them. Restore the previous spec, or accept a deliberate break with `kubectl sluice upgrade accept`.
            The message of the cluster's Ready condition has the evidence.
          runbook_url: docs/runbooks/SluiceCanaryClientsFailing.md
      - alert: SluiceRollStuck
        expr: |
          max by (kind, namespace, name) (
            sluice_object_ready{kind="MessagingCluster", reason=~"Rolling|RollBlocked|Upgrad.*|ClientsFailing"} == 0
            unless on (namespace, name)
            label_replace(
              time() - sluice_roll_progress_timestamp_seconds < 300
              or
              sum by (namespace, cluster) (sluice_replication_lag_records)
                < 0.99 * sum by (namespace, cluster) (min_over_time(sluice_replication_lag_records[15m] offset 15m)),
              "name", "$1", "cluster", "(.*)"
            )
            or
            sluice_object_ready{kind="MessagingCluster", reason="UpgradeRolledBack"} == 0
          )
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: a rolling restart or an upgrade isn't finishing"
          description: >-
            The rolling restart or upgrade has made no progress for an hour, or an upgrade was rolled back and won't be
            retried automatically. Progress means that a Kafka node is restarted, an upgraded node is being monitored,
            or a broker is recovering its logs or catching up.
          runbook_url: docs/runbooks/SluiceRollStuck.md
      - alert: SluiceMovesStuck
        expr: |
          max by (namespace, cluster) (sluice_replicas_to_move) > 0
          and
          max by (namespace, cluster) (changes(sluice_replicas_to_move[10m])) == 0
          unless
          sum by (namespace, cluster) (sluice_replication_lag_records)
            < 0.99 * sum by (namespace, cluster) (min_over_time(sluice_replication_lag_records[1h] offset 1h))
        for: 3h
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: a partition reassignment isn't making progress"
          description: >-
            {{ $value }} replicas need to move to other brokers. In the last three hours, none of them has finished
            moving, and their replication lag hasn't decreased.
          runbook_url: docs/runbooks/SluiceMovesStuck.md
      - alert: SluiceCertificateExpiring
        expr: |
          min by (kind, namespace, name, secret) (sluice_certificate_not_after_timestamp_seconds) - time() < 30 * 86400
          unless
          min by (kind, namespace, name, secret) (sluice_certificate_renewal_timestamp_seconds) > time() - 300
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: a certificate in Secret {{ $labels.secret }} expires soon"
          description: >-
            The certificate expires in {{ $value | humanizeDuration }}. Sluice normally renews a certificate after two
            thirds of its lifetime, so check the Ready condition of the {{ $labels.kind }} to see what is preventing the
            renewal. If the certificate is a CA, you have to replace it yourself, unless spec.keys specifies a lifetime
            for that CA.
          runbook_url: docs/runbooks/SluiceCertificateExpiring.md
      # No "for": a client that runs for a few minutes each night is cut off too.
      - alert: SluiceLoginEnding
        expr: |
          min by (namespace, name, login) (sluice_user_former_login_end_timestamp_seconds)
          and
          min by (namespace, name, login) (sluice_user_former_login_warning_timestamp_seconds) <= time()
        labels:
          severity: warning
        annotations:
          summary: "User {{ $labels.namespace }}/{{ $labels.name }}: clients still use the login {{ $labels.login }}, which will soon stop working"
          description: >-
            A rotation has replaced this login, and Kafka will reject clients that use it from
            {{ $value | humanizeTimestamp }}. Restart these clients so that they load the current credentials from the
            Secret. The User's Ready condition lists the affected clients.
          runbook_url: docs/runbooks/SluiceLoginEnding.md
      - alert: SluiceClientsNotRestarted
        expr: |
          max by (kind, namespace, name, reason) (
            sluice_object_condition_failing{kind="User", type="ClientsRestarted", status="False", reason!~"Rolling|WaitingForWindow"}
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "User {{ $labels.namespace }}/{{ $labels.name }}: Sluice can't restart its clients ({{ $labels.reason }})"
          description: >-
            A workload in the User's spec.restartOnRotation hasn't been restarted, so it may still use credentials that
            were replaced. The User's ClientsRestarted condition identifies the workload and the cause.
          runbook_url: docs/runbooks/SluiceClientsNotRestarted.md
      - alert: SluiceQuorumNotSpread
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{type="QuorumSpread", status="False"})
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.name }}: a majority of the controllers are in one zone or on one Kubernetes node"
          description: >-
            If that zone or Kubernetes node fails, the controllers lose their quorum, and Kafka can't elect new
            partition leaders. The cluster's QuorumSpread condition identifies the zone or node, and lists the
            controllers.
          runbook_url: docs/runbooks/SluiceQuorumNotSpread.md
      - alert: SluicePartitionsOnTooFewRacks
        expr: |
          max by (namespace, cluster) (sluice_partitions_on_too_few_racks) > 0
          unless on (namespace, cluster)
          max by (namespace, cluster) (sluice_replicas_to_move) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: some partitions aren't spread across enough zones or racks"
          description: >-
            The replicas of {{ $value }} partitions are spread across fewer zones or racks than they could be, and no
            reassignment is in progress. If one zone fails, these partitions may stop accepting writes. The cluster's
            PartitionsSpread condition lists the affected topics.
          runbook_url: docs/runbooks/SluicePartitionsOnTooFewRacks.md
      - alert: SluicePrincipalWithoutUser
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{type="PrincipalsManaged"})
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.name }} has principals without a User object"
          description: >-
            For 30 minutes, Kafka has had valid credentials whose User object no longer exists, so Sluice can't rotate
            or revoke them. The cluster's PrincipalsManaged condition lists the affected principals.
          runbook_url: docs/runbooks/SluicePrincipalWithoutUser.md
      - alert: SluiceConsumerGroupBehind
        expr: |
          max by (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_lag_seconds) > 300
          and
          sum by (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_lag_records)
            > sum by (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_lag_records offset 15m)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: group {{ $labels.group }} is falling behind in topic {{ $labels.topic }}"
          description: >-
            The consumer group is {{ $value | humanizeDuration }} behind, and it has more unread records than it had 15
            minutes ago.
          runbook_url: docs/runbooks/SluiceConsumerGroupBehind.md
      # A group with a targetPercent may exceed its limits for as long as its error budget lasts.
      - alert: SluiceConsumerGroupLagOverLimit
        expr: |
          max by (kind, namespace, name) (
            sluice_object_condition_failing{kind="ConsumerGroup", type="LagWithinObjective", status="False"}
          )
          unless on (kind, namespace, name) (
            sluice_object_info{kind="ConsumerGroup"}
            and on (namespace, cluster, cluster_namespace, group) sluice_consumer_group_error_budget_left_ratio > 0
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }} exceeds its lag objective"
          description: >-
            For five minutes, the group's lag has been above maxRecords or maxSeconds in its spec.lagObjective, and the
            group has no error budget that allows this. The ConsumerGroup's LagWithinObjective condition identifies the
            limit and the partition.
          runbook_url: docs/runbooks/SluiceConsumerGroupLagOverLimit.md
      # The operator computes burn rates from each group's own lagObjective, so these two rules fit every group.
      - alert: SluiceConsumerGroupBudgetBurnsFast
        expr: |
          max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="1h"}) > 14.4
          and
          max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="5m"}) > 14.4
        labels:
          severity: critical
        annotations:
          summary: "MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: group {{ $labels.group }} is rapidly using up its error budget"
          description: >-
            The group's lag has exceeded its objective too often in the last hour, including in the last five minutes.
            The group is using its error budget {{ $value | humanize }} times as fast as allowed. At this rate, the
            budget for 30 days would last about two days or less.
          runbook_url: docs/runbooks/SluiceConsumerGroupBudgetBurnsFast.md
      - alert: SluiceConsumerGroupBudgetBurns
        expr: |
          max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="6h"}) > 6
          and
          max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="30m"}) > 6
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: group {{ $labels.group }} is steadily using up its error budget"
          description: >-
            The group's lag has exceeded its objective too often in the last six hours, including in the last half hour.
            The group is using its error budget {{ $value | humanize }} times as fast as allowed. At this rate, the
            budget for 30 days would last five days or less.
          runbook_url: docs/runbooks/SluiceConsumerGroupBudgetBurns.md
      # A budget remains spent for up to 30 days, whatever anybody does, so only the first day is reported.
      - alert: SluiceConsumerGroupBudgetSpent
        expr: |
          max by (kind, namespace, name) (
            sluice_object_condition_failing{kind="ConsumerGroup", type="WithinErrorBudget", status="False", reason!="BudgetBurning"}
          )
          unless on (kind, namespace, name)
          max_over_time(
            sluice_object_condition_failing{kind="ConsumerGroup", type="WithinErrorBudget", status="False", reason!="BudgetBurning"}[1d] offset 1d
          )
        labels:
          severity: warning
        annotations:
          summary: "ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }} has used up its error budget"
          description: >-
            In the last 30 days, the group's lag has exceeded its objective for longer than lagObjective.targetPercent
            allows. This alert stops after a day.
          runbook_url: docs/runbooks/SluiceConsumerGroupBudgetSpent.md
      # No "for": the user has chosen the limit, and dead letters don't go away automatically.
      - alert: SluiceDeadLettersOverLimit
        expr: |
          max by (kind, namespace, name) (
            sluice_object_condition_failing{kind="ConsumerGroup", type="DeadLettersWithinLimit", status="False", reason!="DeadLettersDeleted"}
          )
        labels:
          severity: warning
        annotations:
          summary: "ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }}: the waiting dead letters exceed a limit"
          description: >-
            The number, the age or the arrival rate of the group's waiting dead letters is above its limit in
            spec.deadLetters. The ConsumerGroup's DeadLettersWithinLimit condition identifies the limit.
          runbook_url: docs/runbooks/SluiceDeadLettersOverLimit.md
      # One burst is growth for 15 minutes only, so it doesn't fire.
      - alert: SluiceDeadLettersGrowing
        expr: |
          max by (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_dead_letters)
            > max by (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_dead_letters offset 15m)
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: dead letters of group {{ $labels.group }} are accumulating in topic {{ $labels.topic }}"
          description: >-
            The group's consumers keep failing to process records. The number of dead letters that are waiting to be
            reprocessed has been growing for 30 minutes, and is now {{ $value | humanize }}.
          runbook_url: docs/runbooks/SluiceDeadLettersGrowing.md
      - alert: SluiceConsumerGroupLostRecords
        expr: |
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="ConsumerGroup", type="OffsetsKept", status="False"}
          )
          or
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="ConsumerGroup", reason="DeadLettersDeleted"}
          )
        labels:
          severity: warning
        annotations:
          summary: "ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }} may skip or repeat records ({{ $labels.reason }})"
          description: >-
            Within the last day, the group lost committed offsets, unconsumed records or dead letters. See the
            ConsumerGroup's {{ $labels.type }} condition for details.
          runbook_url: docs/runbooks/SluiceConsumerGroupLostRecords.md
      - alert: SluiceConsumerGroupUnprotected
        expr: |
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="ConsumerGroup", type="SnapshotsTaken", reason!~"ReadOnly|Paused"}
          )
          or
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="ConsumerGroup", type="DeadLettersWithinLimit", status="Unknown", reason!="Paused"}
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }}: the {{ $labels.type }} condition is failing ({{ $labels.reason }})"
          description: >-
            For 30 minutes, Sluice has been unable to take snapshots of the group's committed offsets, or to monitor the
            group's dead letters.
          runbook_url: docs/runbooks/SluiceConsumerGroupUnprotected.md
      # By default, Kafka lets a transaction remain open for up to 15 minutes, so waiting for one gets more time.
      - alert: SluiceConsumerGroupStuck
        expr: |
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="ConsumerGroup", type="Stuck", status="True", reason!="OpenTransaction"}
          )
          or
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="ConsumerGroup", type="Stuck", status="True", reason="OpenTransaction"}
          )
            and on (kind, namespace, name, type, reason) count_over_time(
              max by (kind, namespace, name, type, reason) (sluice_object_condition_failing{type="Stuck"})[50m:5m]
            ) >= 9
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }} is stuck in a partition ({{ $labels.reason }})"
          description: >-
            New records are arriving in a partition, but the group's members haven't committed an offset for that
            partition in 15 minutes. If the reason is OpenTransaction, the group has been waiting for a producer's open
            transaction for about an hour.
          runbook_url: docs/runbooks/SluiceConsumerGroupStuck.md
      - alert: SluiceBackpressureFailing
        expr: |
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="ConsumerGroup", type="Backpressure", reason="CannotSlow"}
            or sluice_object_condition_failing{kind="User", type="Slowed", status="True", reason!~"Lagging|DiskFilling"}
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: backpressure can't set or remove a quota ({{ $labels.reason }})"
          description: >-
            For 30 minutes, Sluice hasn't been able to slow the producers of a consumer group, or to remove a quota that
            a User no longer needs. See the {{ $labels.type }} condition for the cause.
          runbook_url: docs/runbooks/SluiceBackpressureFailing.md
      - alert: SluiceUnconsumedAtRisk
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{kind="Topic", reason="UnconsumedAtRisk"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Topic {{ $labels.namespace }}/{{ $labels.name }}: unconsumed records may soon be deleted"
          description: >-
            The oldest unconsumed record has used up half of the extra time that untilConsumedBy.atMost allows, or the
            usage of a disk is close to the whileDiskBelow limit. The Topic's KeptUntilConsumed condition lists the
            consumer groups that are behind.
          runbook_url: docs/runbooks/SluiceUnconsumedAtRisk.md
      - alert: SluiceRetentionPromiseBroken
        expr: |
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="Topic", type=~"KeptUntilConsumed|FloorKept|CeilingKept", status="False"}
          )
        labels:
          severity: warning
        annotations:
          summary: "Topic {{ $labels.namespace }}/{{ $labels.name }} doesn't meet its retention guarantee ({{ $labels.reason }})"
          description: >-
            Records were deleted before they were consumed, may be deleted before the minimum retention (atLeast), or
            are being kept beyond the maximum retention (atMost). See the Topic's {{ $labels.type }} condition for
            details.
          runbook_url: docs/runbooks/SluiceRetentionPromiseBroken.md
      # A sample can miss a rare writer, so a finding counts for an hour.
      - alert: SluiceDeliveryNotKept
        expr: |
          max by (kind, namespace, name, type, reason) (
            max_over_time(sluice_object_condition_failing{kind="Topic", type="WritersFit", status="False"}[1h])
            or sluice_object_condition_failing{kind="Topic", type="ReplicationFits", status="False"}
            or sluice_object_condition_failing{kind="Topic", type=~"ReplicationFits|WritersFit|KeysFit", reason="KafkaRefused"}
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Topic {{ $labels.namespace }}/{{ $labels.name }} may not meet its delivery guarantee ({{ $labels.reason }})"
          description: >-
            The topic's replication settings or one of its producers don't meet the guarantee in spec.delivery, or
            Sluice can't read the topic to check it. See the Topic's {{ $labels.type }} condition for details.
          runbook_url: docs/runbooks/SluiceDeliveryNotKept.md
      - alert: SluiceKeysSplit
        expr: |
          max by (kind, namespace, name) (
            max_over_time(sluice_object_condition_failing{kind="Topic", type="KeysFit", status="False"}[1h])
          )
        labels:
          severity: warning
        annotations:
          summary: "Topic {{ $labels.namespace }}/{{ $labels.name }} has a producer that uses the wrong partitioner"
          description: >-
            Within the last hour, Sluice found records that aren't in the partition that spec.partitioner would choose
            for their key. Records with the same key may therefore be in different partitions. The Topic's KeysFit
            condition identifies the producer.
          runbook_url: docs/runbooks/SluiceKeysSplit.md
      - alert: SluiceSchemaRefused
        expr: |
          max by (kind, namespace, name, reason) (
            sluice_object_condition_failing{type="SchemaReady", status="False", reason!~"SchemaUnversioned|ReadOnly"}
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The schema of Topic {{ $labels.namespace }}/{{ $labels.name }} wasn't accepted ({{ $labels.reason }})"
          description: >-
            Sluice or the schema registry rejected the current version of the schema, or this version isn't registered
            under its subject. Sluice continues to manage the topic itself. See the Topic's SchemaReady condition for
            details.
          runbook_url: docs/runbooks/SluiceSchemaRefused.md
      - alert: SluiceSchemaRegistryUnreachable
        expr: |
          count by (namespace) (sluice_object_condition_failing{type="SchemaReady", reason="RegistryUnreachable"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Sluice can't reach the schema registry for the Topics in {{ $labels.namespace }}"
          description: >-
            Sluice can't register new versions of schemas, and new replays that need a schema have to wait. Sluice
            continues to manage the topics themselves.
          runbook_url: docs/runbooks/SluiceSchemaRegistryUnreachable.md
      - alert: SluiceHoldBroken
        expr: |
          max by (kind, namespace, name) (sluice_object_ready{kind="RetentionHold", reason="HoldBroken"} == 0)
        labels:
          severity: critical
        annotations:
          summary: "RetentionHold {{ $labels.namespace }}/{{ $labels.name }}: protected records may be lost"
          description: >-
            Despite the hold, someone has deleted records or a topic in Kafka, or has changed a topic's cleanup.policy so
            that Kafka could remove records. The hold still protects the remaining records.
          runbook_url: docs/runbooks/SluiceHoldBroken.md
      - alert: SluiceArchiveBehind
        expr: |
          abs(time() - max by (namespace, name) (sluice_archive_restore_point_timestamp_seconds))
            > max by (namespace, name) (sluice_archive_late_after_seconds)
            unless on (namespace, name) sluice_object_ready{kind="Archive", reason=~"Standby|Demoted"}
          or
          max by (namespace, name) (sluice_object_ready{kind="Archive", reason=~"PartitionsStuck|ClockSkew"} == 0)
        for: 8m
        labels:
          severity: critical
        annotations:
          summary: "Archive {{ $labels.namespace }}/{{ $labels.name }} has no recent restore point"
          description: >-
            The latest restore point is older than the Archive's spec.lateAfter allows, is missing a partition's recent
            records, or has the wrong time. If the cluster were lost now, newer records couldn't be restored. See the
            Archive's Ready condition for the cause.
          runbook_url: docs/runbooks/SluiceArchiveBehind.md
      - alert: SluiceArchiveIncomplete
        expr: |
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="Archive", type=~"AllTopicsArchived|WithoutGaps|Verified", reason!~"Progressing|RecordsMissedEarlier"}
              unless sluice_object_condition_failing{type!="Verified", status="Unknown"}
          )
          or
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="Archive", type="ErasuresComplete", reason="ArchiveDamaged"}
          )
          or
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="Archive", type="AllTopicsArchived", reason="Progressing"}
          )
            and on (namespace, name) count_over_time(
              max by (namespace, name) (
                sluice_object_condition_failing{kind="Archive", type="AllTopicsArchived", reason="Progressing"}
              )[6h:10m]
            ) >= 34
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Archive {{ $labels.namespace }}/{{ $labels.name }} may be missing records ({{ $labels.reason }})"
          description: >-
            The Archive is leaving out some topics, has been copying a new topic for six hours, has missed some offsets,
            has failed a verification, or has lost objects for which Erasures are waiting. See the Archive's
            {{ $labels.type }} condition for details. If Kafka has lost records in an unclean election, a standby adds no
            new records to its copy of that partition until you fail over or accept the loss.
          runbook_url: docs/runbooks/SluiceArchiveIncomplete.md
      # Expiry and the replacement of keys run once a day, so a delay counts only after the second day.
      - alert: SluiceArchiveCleanupLate
        expr: |
          max by (kind, namespace, name, type) (
            sluice_object_condition_failing{kind="Archive", type="ReplacedCopiesDeleted", status="False"}
            or sluice_object_condition_failing{kind="Archive", type="ErasuresComplete", status="False", reason!~"Progressing|ArchiveDamaged"}
          )
          or
          max by (kind, namespace, name, type) (
            sluice_object_condition_failing{kind="Archive", type=~"ExpiredOnTime|KeysReplaced", status="False"}
          )
            and on (namespace, name, type) count_over_time(
              max by (namespace, name, type) (
                sluice_object_condition_failing{kind="Archive", type=~"ExpiredOnTime|KeysReplaced", status="False"}
              )[2d:1h]
            ) >= 46
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Archive {{ $labels.namespace }}/{{ $labels.name }} still contains data that should be gone ({{ $labels.type }})"
          description: >-
            The bucket contains records that are older than spec.keep allows, that were erased, or that a leaked key can
            decrypt. See the Archive's {{ $labels.type }} condition for the cause.
          runbook_url: docs/runbooks/SluiceArchiveCleanupLate.md
      - alert: SluiceArchiveKeyRotated
        expr: |
          time() - max by (namespace, name) (sluice_archive_key_rotation_timestamp_seconds) < 86400
        labels:
          severity: warning
        annotations:
          summary: "Archive {{ $labels.namespace }}/{{ $labels.name }} needs a new backup of Vault"
          description: >-
            A new version of the archive's root key was created in Vault {{ $value | humanizeDuration }} ago. After
            Sluice switches the archive to that version, older backups of Vault can't decrypt the archive, so back up
            Vault again. This alert stops a day after the rotation.
          runbook_url: docs/runbooks/SluiceArchiveKeyRotated.md
      - alert: SluiceArchiveUnreadable
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{kind="Archive", type="Readable", status="False"})
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Archive {{ $labels.namespace }}/{{ $labels.name }} can't be read for a restore or a replay"
          description: >-
            New records are still being archived, but a restore or a replay from this archive would fail. The Archive's
            Readable condition shows which permission is missing.
          runbook_url: docs/runbooks/SluiceArchiveUnreadable.md
      - alert: SluiceArchiveBucketUnsuitable
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{kind="Archive", type="BucketSuitable", status="False"})
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The bucket of Archive {{ $labels.namespace }}/{{ $labels.name }} has failed a test"
          description: >-
            New records are still being archived, but expiry, Erasures or object locks would fail, or a lifecycle rule
            has started to expire the archive's objects. See the Archive's BucketSuitable condition for the cause.
          runbook_url: docs/runbooks/SluiceArchiveBucketUnsuitable.md
      - alert: SluiceArchiveLocksBehind
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{kind="Archive", type="Locked"})
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Archive {{ $labels.namespace }}/{{ $labels.name }}: object locks may have expired"
          description: >-
            Sluice hasn't extended the object locks in the bucket in time. Records that a RetentionHold protects, or
            objects that are needed to read any record, may no longer be locked against deletion. See the Archive's
            Locked condition for the cause.
          runbook_url: docs/runbooks/SluiceArchiveLocksBehind.md
      - alert: SluiceStandbyBehind
        expr: |
          abs(time() - max by (namespace, cluster) (sluice_standby_complete_until_timestamp_seconds)) > 300
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Standby {{ $labels.namespace }}/{{ $labels.cluster }} is {{ $value | humanizeDuration }} behind"
          description: >-
            The standby isn't receiving the primary's recent records. If they aren't in the archive either, a failover
            would lose them. Run kubectl sluice standby show for the cause.
          runbook_url: docs/runbooks/SluiceStandbyBehind.md
      # A window instead of `for`, which would start again whenever the operator restarts.
      - alert: SluiceStandbyFilling
        expr: |
          max by (namespace, cluster) (sluice_standby_filling) == 1
            and sum_over_time(max by (namespace, cluster) (sluice_standby_filling)[6h:10m]) >= 34
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Standby {{ $labels.namespace }}/{{ $labels.cluster }} has been filling topics for six hours"
          description: >-
            The standby is copying at least one topic from its start. Until it has finished, a switchover can't start,
            and a failover has to wait. Run kubectl sluice standby show to list the topics.
          runbook_url: docs/runbooks/SluiceStandbyFilling.md
      - alert: SluicePrimaryLostRecords
        expr: |
          max by (namespace, cluster) (sluice_standby_lost_on_primary) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The primary of standby {{ $labels.namespace }}/{{ $labels.cluster }} has lost records"
          description: >-
            The standby keeps its copy of the affected partitions, which contains the lost records but gets no new ones.
            Decide whether to fail over to that copy, or to accept the loss. Run kubectl sluice standby show for the
            partitions and for both choices.
          runbook_url: docs/runbooks/SluicePrimaryLostRecords.md
      - alert: SluicePreviousPrimaryOpen
        expr: |
          max by (namespace, cluster) (sluice_standby_previous_primary_open) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The cluster that {{ $labels.namespace }}/{{ $labels.cluster }} has replaced may still accept writes"
          description: >-
            This cluster was promoted, but the previous primary's operator hasn't confirmed that the previous primary
            is closed. Records that clients write there don't reach this cluster, so move or stop those clients.
          runbook_url: docs/runbooks/SluicePreviousPrimaryOpen.md
      - alert: SluiceErasedKeyRemains
        expr: |
          max by (kind, namespace, name) (
            sluice_object_condition_failing{kind="MessagingCluster", type="ErasuresComplete"}
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.namespace }}/{{ $labels.name }} may still contain an erased key"
          description: >-
            This cluster was a standby, and opened before it had removed a key that was erased from its primary, so
            clients may be able to read that key's records. The cluster's ErasuresComplete condition lists the Erasures
            that you have to repeat.
          runbook_url: docs/runbooks/SluiceErasedKeyRemains.md
      # "An hour ago" is half an hour long: a replica that takes the lead has no series until it has seen the objects.
      # A replay can replace a refused dry run with its name, and that refusal has raised no alert.
      - alert: SluiceReplayFailed
        expr: |
          max by (kind, namespace, name, reason) (
            sluice_object_ready{kind="ReplayJob", reason=~"Refused|.*Failed|.*Exceeded|.*Lost|InvalidRecord|RulesChanged"} == 0
          )
          unless
          max by (kind, namespace, name, reason) (
            min_over_time(
              sluice_object_ready{kind="ReplayJob", reason=~"Refused|.*Failed|.*Exceeded|.*Lost|InvalidRecord|RulesChanged"}[30m] offset 1h
            ) == 0
            unless on (kind, namespace, name) sluice_object_info{dry_run="true"} offset 1h
          )
          unless on (kind, namespace, name) sluice_object_info{dry_run="true"}
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has failed ({{ $labels.reason }})"
          description: >-
            The replay failed or was refused within the last hour. Any records that it already copied remain in the
            target topic, without duplicates. This alert stops one hour after the failure.
          runbook_url: docs/runbooks/SluiceReplayFailed.md
      # A replay that keeps the rhythm of its source, or looks through its target first, may pass no offset for a long
      # time and be well: nothing tells it from one that is stuck, but for the time.
      - alert: SluiceReplayStuck
        expr: |
          max by (kind, namespace, name, reason) (
            sluice_object_ready{
              kind="ReplayJob", reason!~"Running|Suspended|Holding|Paused|Cancelled|Revoked",
              reason!~"Refused|.*Failed|.*Exceeded|.*Lost|InvalidRecord|RulesChanged"
            } == 0
          )
          and
          max by (kind, namespace, name, reason) (sluice_object_ready offset 1h) == 0
          unless on (kind, namespace, name) sluice_object_info{dry_run="true"}
          or
          max by (kind, namespace, name, reason) (sluice_object_ready{kind="ReplayJob", reason="Running"}) == 0
          and
          max by (kind, namespace, name, reason) (sluice_object_ready offset 1h) == 0
          and on (namespace, name)
          max by (namespace, name) (changes(sluice_replay_offsets_done[1h])) == 0
          unless on (namespace, name)
          max by (namespace, name) (
            present_over_time(sluice_object_ready{kind="ReplayJob", reason=~"Suspended|Holding|Paused"}[1h])
          )
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} isn't making progress ({{ $labels.reason }})"
          description: >-
            For an hour, the replay has either been running without progress, or been waiting, for example for an
            approval, for a group's consumers to stop, for its cluster or for its worker pods. A long pause can be
            normal for a replay that uses pace.original, skipPresent or SkipSuperseded, and the runbook explains how to
            check.
          runbook_url: docs/runbooks/SluiceReplayStuck.md
      # The series comes with its first count, so that no increase can be seen of it: what there was in the last hour is
      # compared with the hour before. It is a sum, since another replica counts from zero.
      - alert: SluiceGlassBroken
        expr: |
          sum by (kind, namespace, name) (max_over_time(sluice_replay_glass_broken_total[1h]))
          >
          (
            sum by (kind, namespace, name) (max_over_time(sluice_replay_glass_broken_total[1h] offset 1h))
            or
            0 * sum by (kind, namespace, name) (max_over_time(sluice_replay_glass_broken_total[1h]))
          )
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: someone skipped the required approvals"
          description: >-
            Within the last hour, someone started a replay, an erasure or a restore without the required approvals. The
            GlassBroken Event and the audit log show who did it, and why. This alert stops after one hour.
          runbook_url: docs/runbooks/SluiceGlassBroken.md
      # A counter that comes with its first count, like the one above.
      - alert: SluiceAuditIncomplete
        expr: |
          sum by (namespace, cluster, cause) (max_over_time(sluice_audit_failures_total[1h]))
          >
          (
            sum by (namespace, cluster, cause) (max_over_time(sluice_audit_failures_total[1h] offset 1h))
            or
            0 * sum by (namespace, cluster, cause) (max_over_time(sluice_audit_failures_total[1h]))
          )
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: the audit log has a gap ({{ $labels.cause }})"
          description: >-
            Within the last hour, Sluice found that entries are missing from the audit log. The cause FactsLost means
            that someone shortened the log's retention, deleted records from it, or deleted it. The cause NotRecorded
            means that Sluice deleted records or changed a password, but couldn't write the entry. An Event has the
            details, and this alert stops after one hour.
          runbook_url: docs/runbooks/SluiceAuditIncomplete.md
