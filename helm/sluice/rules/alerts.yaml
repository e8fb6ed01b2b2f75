# Alerts, as any Prometheus reads them (`rule_files`); the chart makes a PrometheusRule of this same file.
# Tested by tests/integration/chart/rules. Each has a page in docs/runbooks: give `runbook_url` the address at which you keep
# them (the chart: metrics.prometheusRule.runbooks).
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
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: writes fail or are slow"
          description: >-
            {{ $value | humanizePercentage }} of the probe's records fail, or take more than 0.5 s to be written and read
            back. At this rate, the error budget of a month (99.9 %) is used up within days: it burns 14.4 times too fast
            over the last hour and the last five minutes, or 6 times too fast over the last six hours and the last 30 minutes.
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
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: broker {{ $labels.broker }} takes no writes"
          description: >-
            For five minutes, no record that the probe wrote through this broker could be read back. The broker is down,
            leads no partition, or refuses requests. Other brokers lead its partitions if they have copies.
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
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: partitions take no writes"
          description: >-
            {{ $value }} partitions have no leader, or fewer replicas in sync than min.insync.replicas: producers
            with acks=all are refused there.
          runbook_url: docs/runbooks/SluicePartitionsUnavailable.md
      - alert: SluiceReplicasMissing
        expr: |
          sum by (namespace, cluster) (kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: replicas are missing"
          description: >-
            {{ $value }} partitions have had fewer replicas in sync than they should for 15 minutes: the next
            failure may stop writes, and restarts of nodes wait.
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
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: no active controller"
          description: >-
            {{ $value }} controllers report that they are the active controller, and it should be exactly one. Brokers go on
            serving, but no partition gets another leader, and no topic is created.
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
          summary: "Sluice: the operator has no leader"
          description: >-
            Kafka goes on, but Sluice does nothing: it changes no topic, restarts no node and starts no replay. It probes
            no broker either, so other alerts may be silent.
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
          summary: "Namespace {{ $labels.namespace }}: no metrics of Kafka's nodes{{ with $labels.cluster }} of MessagingCluster {{ . }}{{ end }}"
          description: >-
            For 15 minutes Prometheus has had no metrics of these nodes. Other alerts can't tell whether partitions take
            writes, replicas are missing, or a controller is active.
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
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: the disk of broker {{ $labels.broker }} fills"
          description: >-
            {{ $value | humanizePercentage }} of the disk is free. At the pace of the last hours, the disk is full within
            three days, or it is nearly full now. A broker whose disk is full stops.
          runbook_url: docs/runbooks/SluiceDiskFilling.md
      - alert: SluiceReconcileFailing
        expr: |
          sum by (kind) (increase(sluice_reconciles_total{outcome="error"}[15m])) > 2
          or
          max by (kind) (min_over_time(sluice_queue_depth[30m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Sluice: {{ $labels.kind }} objects fail to be reconciled"
          description: >-
            The operator keeps failing with objects of this kind, because Kafka or the Kubernetes API doesn't answer or
            because of a bug in Sluice. Or objects of this kind have been waiting in its queue for half an hour.
          runbook_url: docs/runbooks/SluiceReconcileFailing.md
      - alert: SluiceObjectNotReady
        expr: |
          max by (kind, namespace, name) (
            sluice_object_ready{kind!="ReplayJob", reason!~"Rolling|RollBlocked|Upgrad.*"} == 0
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
            The object's condition Ready hasn't been True for 15 minutes. Or the operator hasn't checked the object for an
            hour, though it checks each object every 15 minutes.
          runbook_url: docs/runbooks/SluiceObjectNotReady.md
      - alert: SluiceRollStuck
        expr: |
          max by (kind, namespace, name) (
            sluice_object_ready{kind="MessagingCluster", reason=~"Rolling|RollBlocked|Upgrad.*"} == 0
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
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: a roll or an upgrade doesn't come to its end"
          description: >-
            For an hour, no node has been restarted, no soak has run, and no broker has made progress in recovering its
            logs or in catching up. Or an upgrade was rolled back, and Sluice doesn't try it again.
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
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: a reassignment makes no progress"
          description: >-
            {{ $value }} replicas have to move to other brokers. For three hours, none has arrived there, and their lag
            hasn't fallen.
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
            The certificate expires in {{ $value | humanizeDuration }}. Sluice renews certificates after two thirds of their
            lifetime, so something prevents that: the condition Ready of the {{ $labels.kind }} says what. Sluice renews
            CAs only if spec.keys gives them a lifetime: replace others yourself.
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
          summary: "User {{ $labels.namespace }}/{{ $labels.name }}: clients still use the login {{ $labels.login }}, which ends soon"
          description: >-
            The login was replaced, and ends at {{ $value | humanizeTimestamp }}. Kafka then refuses its clients. Restart
            them with the present Secret: the User's condition Ready names them.
          runbook_url: docs/runbooks/SluiceLoginEnding.md
      - alert: SluiceQuorumNotSpread
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{type="QuorumSpread", status="False"})
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "One zone or machine has a majority of the controllers of {{ $labels.namespace }}/{{ $labels.name }}"
          description: >-
            If it fails, Kafka has no quorum and elects no new leaders. The cluster's condition QuorumSpread names the
            zone or machine, and the controllers.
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
          summary: "{{ $labels.namespace }}/{{ $labels.cluster }} has partitions on too few racks"
          description: >-
            {{ $value }} partitions are in fewer zones or racks than they could be, and no replicas are being moved.
            Losing one zone can stop writes to them. The cluster's condition PartitionsSpread names the topics.
          runbook_url: docs/runbooks/SluicePartitionsOnTooFewRacks.md
      - alert: SluicePrincipalWithoutUser
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{type="PrincipalsManaged"})
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.name }} has principals without a User"
          description: >-
            For 30 minutes, Kafka has had valid credentials whose User is gone, so Sluice can't rotate or revoke them.
            The cluster's condition PrincipalsManaged names the principals.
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
          summary: "MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: group {{ $labels.group }} falls behind in {{ $labels.topic }}"
          description: >-
            The group is {{ $value | humanizeDuration }} behind, and by more records than 15 minutes ago.
          runbook_url: docs/runbooks/SluiceConsumerGroupBehind.md
      # The operator computes burn rates from each group's own lagObjective, so these two rules fit every group.
      - alert: SluiceConsumerGroupBudgetBurnsFast
        expr: |
          max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="1h"}) > 14.4
          and
          max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="5m"}) > 14.4
        labels:
          severity: critical
        annotations:
          summary: "MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: group {{ $labels.group }} uses its error budget fast"
          description: >-
            In the last hour the group used the error budget of its lag objective {{ $value | humanize }} times too fast,
            and it still does. At this rate the budget of 30 days lasts about two days or less.
          runbook_url: docs/runbooks/SluiceConsumerGroupBudgetBurnsFast.md
      - alert: SluiceConsumerGroupBudgetBurns
        expr: |
          max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="6h"}) > 6
          and
          max by (namespace, cluster, cluster_namespace, group) (sluice_consumer_group_error_budget_burn_rate{window="30m"}) > 6
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: group {{ $labels.group }} keeps using its error budget"
          description: >-
            In the last six hours the group used the error budget of its lag objective {{ $value | humanize }} times too
            fast, and it still does. At this rate the budget of 30 days lasts five days or less.
          runbook_url: docs/runbooks/SluiceConsumerGroupBudgetBurns.md
      # One burst is growth for 15 minutes only, so it doesn't fire.
      - alert: SluiceDeadLettersGrowing
        expr: |
          max by (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_dead_letters)
            > max by (namespace, cluster, cluster_namespace, group, topic) (sluice_consumer_group_dead_letters offset 15m)
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "MessagingCluster {{ or $labels.cluster_namespace $labels.namespace }}/{{ $labels.cluster }}: dead letters of group {{ $labels.group }} pile up in {{ $labels.topic }}"
          description: >-
            The number of waiting dead letters has been growing for 30 minutes, and is {{ $value | humanize }} now.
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
          summary: "ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }} may skip or repeat records: {{ $labels.reason }}"
          description: >-
            Within the last day, the group lost offsets, unconsumed records or dead letters. Its condition {{ $labels.type }}
            says which.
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
          summary: "ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }}: {{ $labels.type }} fails with {{ $labels.reason }}"
          description: >-
            For 30 minutes, Sluice has been unable to take the group's snapshots, or to watch its dead letters.
          runbook_url: docs/runbooks/SluiceConsumerGroupUnprotected.md
      - alert: SluiceConsumerGroupStuck
        expr: |
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="ConsumerGroup", type="Stuck", status="True", reason="NoCommits"}
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "ConsumerGroup {{ $labels.namespace }}/{{ $labels.name }} is stuck in a partition"
          description: >-
            Records arrive in a partition, and the group's members have committed nothing there for 15 minutes.
          runbook_url: docs/runbooks/SluiceConsumerGroupStuck.md
      - alert: SluiceUnconsumedAtRisk
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{kind="Topic", reason="UnconsumedAtRisk"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Topic {{ $labels.namespace }}/{{ $labels.name }}: unconsumed records may soon be deleted"
          description: >-
            The oldest unconsumed record has used up half of untilConsumedBy.atMost, or a disk is nearly at
            whileDiskBelow. The condition KeptUntilConsumed names the groups.
          runbook_url: docs/runbooks/SluiceUnconsumedAtRisk.md
      - alert: SluiceRetentionPromiseBroken
        expr: |
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="Topic", type=~"KeptUntilConsumed|FloorKept|CeilingKept", status="False"}
          )
        labels:
          severity: warning
        annotations:
          summary: "Topic {{ $labels.namespace }}/{{ $labels.name }} doesn't keep records as promised: {{ $labels.reason }}"
          description: >-
            Records were deleted before they were consumed, can be deleted before atLeast, or stay beyond atMost. The
            Topic's condition {{ $labels.type }} has the details.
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
          summary: "Topic {{ $labels.namespace }}/{{ $labels.name }} may not deliver records as declared: {{ $labels.reason }}"
          description: >-
            Its replication or a writer doesn't fit spec.delivery, or Sluice can't read the topic. The Topic's condition
            {{ $labels.type }} has the details.
          runbook_url: docs/runbooks/SluiceDeliveryNotKept.md
      - alert: SluiceKeysSplit
        expr: |
          max by (kind, namespace, name) (
            max_over_time(sluice_object_condition_failing{kind="Topic", type="KeysFit", status="False"}[1h])
          )
        labels:
          severity: warning
        annotations:
          summary: "Topic {{ $labels.namespace }}/{{ $labels.name }} has a writer with another partitioner"
          description: >-
            Within the last hour, a sample had records that another partitioner than spec.partitioner has placed. The
            Topic's condition KeysFit names the writer.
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
          summary: "Topic {{ $labels.namespace }}/{{ $labels.name }}: its schema isn't accepted: {{ $labels.reason }}"
          description: >-
            Sluice or the registry refuses the current version of the schema, or the subject lacks it. The condition
            SchemaReady has the details. The topic itself is still managed.
          runbook_url: docs/runbooks/SluiceSchemaRefused.md
      - alert: SluiceSchemaRegistryUnreachable
        expr: |
          count by (namespace) (sluice_object_condition_failing{type="SchemaReady", reason="RegistryUnreachable"})
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Topics in {{ $labels.namespace }} can't reach their schema registry"
          description: >-
            New versions of schemas aren't registered, and new replays that need a schema wait. Topics are still managed.
          runbook_url: docs/runbooks/SluiceSchemaRegistryUnreachable.md
      - alert: SluiceHoldBroken
        expr: |
          max by (kind, namespace, name) (sluice_object_ready{kind="RetentionHold", reason="HoldBroken"} == 0)
        labels:
          severity: critical
        annotations:
          summary: "RetentionHold {{ $labels.namespace }}/{{ $labels.name }}: held records were deleted"
          description: >-
            Somebody has deleted records or a topic in Kafka despite the hold. The other records are still held.
          runbook_url: docs/runbooks/SluiceHoldBroken.md
      - alert: SluiceArchiveBehind
        expr: |
          abs(time() - max by (namespace, name) (sluice_archive_restore_point_timestamp_seconds))
            > max by (namespace, name) (sluice_archive_late_after_seconds)
          or
          max by (namespace, name) (sluice_object_ready{kind="Archive", reason=~"PartitionsStuck|ClockSkew"} == 0)
        for: 8m
        labels:
          severity: critical
        annotations:
          summary: "Archive {{ $labels.namespace }}/{{ $labels.name }} has no recent restore point"
          description: >-
            The newest restore point is older than the Archive's spec.lateAfter, lacks a partition's recent records, or
            has a wrong time. A disaster would cost all that came after it. The Archive's condition Ready says why.
          runbook_url: docs/runbooks/SluiceArchiveBehind.md
      - alert: SluiceArchiveIncomplete
        expr: |
          max by (kind, namespace, name, type, reason) (
            sluice_object_condition_failing{kind="Archive", type=~"AllTopicsArchived|WithoutGaps|Verified", reason!~"Progressing|RecordsMissedEarlier"}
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
          summary: "Archive {{ $labels.namespace }}/{{ $labels.name }} may lack records: {{ $labels.reason }}"
          description: >-
            Topics are left out, the copy of a new topic has taken six hours, offsets were missed, or a verification has
            failed. The Archive's condition {{ $labels.type }} has the details.
          runbook_url: docs/runbooks/SluiceArchiveIncomplete.md
      - alert: SluiceArchiveKeyRotated
        expr: |
          time() - max by (namespace, name) (sluice_archive_key_rotation_timestamp_seconds) < 86400
        labels:
          severity: warning
        annotations:
          summary: "Archive {{ $labels.namespace }}/{{ $labels.name }} needs a new backup of Vault"
          description: >-
            Its root key got a new version {{ $value | humanizeDuration }} ago. Once the keyrings are under that version,
            earlier backups of Vault open nothing of the archive. This alert ends a day after the rotation.
          runbook_url: docs/runbooks/SluiceArchiveKeyRotated.md
      - alert: SluiceArchiveUnreadable
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{kind="Archive", type="Readable"})
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Archive {{ $labels.namespace }}/{{ $labels.name }} can't be read as a restore or a replay reads it"
          description: >-
            Archiving goes on, but a restore or a replay from the archive would fail. The Archive's condition Readable
            says which right is missing.
          runbook_url: docs/runbooks/SluiceArchiveUnreadable.md
      - alert: SluiceArchiveLocksBehind
        expr: |
          max by (kind, namespace, name) (sluice_object_condition_failing{kind="Archive", type="Locked"})
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Locks of Archive {{ $labels.namespace }}/{{ $labels.name }} may have ended"
          description: >-
            Held records, or objects that all records need, may be unlocked. The Archive's condition Locked says why.
          runbook_url: docs/runbooks/SluiceArchiveLocksBehind.md
      # "An hour ago" is half an hour long: a replica that takes the lead has no series until it has seen the objects.
      - alert: SluiceReplayFailed
        expr: |
          max by (kind, namespace, name, reason) (
            sluice_object_ready{kind="ReplayJob", reason=~"Refused|.*Failed|.*Exceeded|.*Lost|InvalidRecord"} == 0
          )
          unless
          max by (kind, namespace, name, reason) (
            min_over_time(
              sluice_object_ready{kind="ReplayJob", reason=~"Refused|.*Failed|.*Exceeded|.*Lost|InvalidRecord"}[30m] offset 1h
            ) == 0
          )
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} has failed: {{ $labels.reason }}"
          description: >-
            The replay failed or was refused within the last hour. The records that it copied are in the
            target, each once. This alert ends one hour after the replay did.
          runbook_url: docs/runbooks/SluiceReplayFailed.md
      # A replay that keeps the rhythm of its source, or looks through its target first, may pass no offset for a long
      # time and be well: nothing tells it from one that is stuck, but for the time.
      - alert: SluiceReplayStuck
        expr: |
          max by (kind, namespace, name, reason) (
            sluice_object_ready{kind="ReplayJob", reason=~"AwaitingApproval|GroupActive|TopicNotFound|WorkersNotStarted|Cluster.*|Kafka.*"} == 0
          )
          and
          max by (kind, namespace, name, reason) (sluice_object_ready offset 1h) == 0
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
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }} doesn't go on: {{ $labels.reason }}"
          description: >-
            For an hour, the replay has been waiting for an approval, for a group without members, for its cluster or for
            its workers' pods. Or it runs and made no progress in that hour. With pace.original, skipPresent or
            SkipSuperseded that can be normal: the runbook says how to find out.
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
          summary: "{{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.name }}: somebody has skipped the approvals"
          description: >-
            Within the last hour, somebody started a replay, an erasure or a restore without the approvals that it needs.
            The Event GlassBroken and the audit log say who it was, and why. This alert ends after one hour.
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
          summary: "MessagingCluster {{ $labels.namespace }}/{{ $labels.cluster }}: the audit log has a gap: {{ $labels.cause }}"
          description: >-
            Within the last hour, Sluice found that somebody had shortened, emptied or deleted the audit log (FactsLost),
            or it deleted records and couldn't write the entry (NotRecorded). An Event has the details. This alert ends
            after one hour.
          runbook_url: docs/runbooks/SluiceAuditIncomplete.md
