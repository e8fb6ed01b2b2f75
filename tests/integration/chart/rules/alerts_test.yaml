# Tests of the alerts: promtool test rules, which makes the series, lets time pass, and compares what fires.
# What an alert says in words isn't repeated here.
rule_files: [../../../../helm/sluice/rules/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'a broker without trouble alarms nobody'
    interval: 1m
    input_series:
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="1"}'
        values: '0+12x400'
      - series: 'sluice_probe_end_to_end_seconds_bucket{le="0.5",namespace="demo",cluster="kafka",broker="1"}'
        values: '0+12x400'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceErrorBudgetBurn", alertstate="firing"})
        eval_time: 3h
      - expr: count by (severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 3h
  - name: 'every tenth write fails: the budget burns within the hour, and the broker is not down'
    interval: 1m
    input_series:
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="1"}'
        values: '0+9x120'
      - series: 'sluice_probe_end_to_end_seconds_bucket{le="0.5",namespace="demo",cluster="kafka",broker="1"}'
        values: '0+9x120'
      - series: 'sluice_probe_errors_total{operation="produce",namespace="demo",cluster="kafka",broker="1"}'
        values: '0+1x120'
    promql_expr_test:
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluiceErrorBudgetBurn", alertstate="firing"})
        eval_time: 1h10m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", cluster="kafka"}'
            value: 1
      - expr: count by (severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 1h10m
  - name: 'slow is bad too'
    interval: 1m
    input_series:
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="1"}'
        values: '0+12x120'
      - series: 'sluice_probe_end_to_end_seconds_bucket{le="0.5",namespace="demo",cluster="kafka",broker="1"}'
        values: '0+10x120'
    promql_expr_test:
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluiceErrorBudgetBurn", alertstate="firing"})
        eval_time: 1h10m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'one per cent, for hours: the slow burn; a roll alone, when a broker leads nothing, burns nothing'
    interval: 1m
    input_series:
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="1"}'
        values: '0+99x400'
      - series: 'sluice_probe_end_to_end_seconds_bucket{le="0.5",namespace="demo",cluster="kafka",broker="1"}'
        values: '0+98x400'
      - series: 'sluice_probe_errors_total{operation="end_to_end",namespace="demo",cluster="kafka",broker="1"}'
        values: '0+0x400'
      - series: 'sluice_probe_errors_total{operation="leader",namespace="demo",cluster="kafka",broker="1"}'
        values: '0+1x400'
    promql_expr_test:
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluiceErrorBudgetBurn", alertstate="firing"})
        eval_time: 6h5m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", cluster="kafka"}'
            value: 1
      - expr: count by (severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 6h5m
  - name: 'too much within an hour, after hours without trouble: the fast burn alone'
    interval: 1m
    input_series:
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="1"}'
        values: '0+1000x500'
      - series: 'sluice_probe_end_to_end_seconds_bucket{le="0.5",namespace="demo",cluster="kafka",broker="1"}'
        values: '0+1000x360 360984+984x140'
    promql_expr_test:
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluiceErrorBudgetBurn", alertstate="firing"})
        eval_time: 6h30m
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluiceErrorBudgetBurn", alertstate="firing"})
        eval_time: 7h5m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'what was bad and is good again is told no longer'
    interval: 1m
    input_series:
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="1"}'
        values: '0+12x120'
      - series: 'sluice_probe_end_to_end_seconds_bucket{le="0.5",namespace="demo",cluster="kafka",broker="1"}'
        values: '0+6x40 252+12x80'
    promql_expr_test:
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluiceErrorBudgetBurn", alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", cluster="kafka"}'
            value: 1
      - expr: count by (severity) (ALERTS{alertname="SluiceErrorBudgetBurn", alertstate="firing"})
        eval_time: 1h15m
  - name: 'a broker is down; another still answers'
    interval: 1m
    input_series:
      - series: 'sluice_probe_errors_total{operation="leader",namespace="demo",cluster="kafka",broker="1"}'
        values: '0+0x10 12+12x30'
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="1"}'
        values: '0+12x10 120+0x30'
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="2"}'
        values: '0+12x60'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 10m
      - expr: count by (broker, cluster, namespace, severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{severity="critical", broker="1", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'brokers that are only being made page nobody; one that came up and went again does, ten minutes after'
    interval: 1m
    input_series:
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="1",pod="a"}'
        values: '0+12x60'
      - series: 'sluice_probe_errors_total{operation="leader",namespace="demo",cluster="kafka",broker="3",pod="a"}'
        values: '0+12x60'
      - series: 'sluice_probe_errors_total{operation="leader",namespace="demo",cluster="kafka",broker="4",pod="a"}'
        values: '0+12x60'
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="4",pod="a"}'
        values: '0x60'
      - series: 'sluice_probe_errors_total{operation="leader",namespace="demo",cluster="kafka",broker="5",pod="a"}'
        values: '0+12x20 240 252+12x60'
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="5",pod="a"}'
        values: '_x21 1x60'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 20m
      - expr: count by (severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 28m
      - expr: count by (broker, cluster, namespace, severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - labels: '{severity="critical", broker="5", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'a broker that stays down is told for as long, also by a replica that has never seen it work'
    interval: 1m
    input_series:
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="1",pod="a"}'
        values: '0+12x30 360x150 stale'
      - series: 'sluice_probe_errors_total{operation="leader",namespace="demo",cluster="kafka",broker="1",pod="a"}'
        values: '0x30 12+12x150 stale'
      - series: 'sluice_probe_errors_total{operation="leader",namespace="demo",cluster="kafka",broker="1",pod="b"}'
        values: '_x186 0+12x1700'
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="2",pod="a"}'
        values: '0+12x181 stale'
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="2",pod="b"}'
        values: '_x186 0+12x1700'
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="same-leader",broker="1",pod="a"}'
        values: '0+12x30 360x1800'
      - series: 'sluice_probe_errors_total{operation="leader",namespace="demo",cluster="same-leader",broker="1",pod="a"}'
        values: '0x30 12+12x1800'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 30m
      - expr: count by (broker, cluster, namespace, severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - labels: '{severity="critical", broker="1", namespace="demo", cluster="kafka"}'
            value: 1
          - labels: '{severity="critical", broker="1", namespace="demo", cluster="same-leader"}'
            value: 1
      - expr: count by (broker, cluster, namespace, severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 3h15m
        exp_samples:
          - labels: '{severity="critical", broker="1", namespace="demo", cluster="kafka"}'
            value: 1
          - labels: '{severity="critical", broker="1", namespace="demo", cluster="same-leader"}'
            value: 1
      - expr: count by (broker, cluster, namespace, severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 20h
        exp_samples:
          - labels: '{severity="critical", broker="1", namespace="demo", cluster="kafka"}'
            value: 1
          - labels: '{severity="critical", broker="1", namespace="demo", cluster="same-leader"}'
            value: 1
      - expr: count by (broker, cluster, namespace, severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 30h
        exp_samples:
          - labels: '{severity="critical", broker="1", namespace="demo", cluster="kafka"}'
            value: 1
          - labels: '{severity="critical", broker="1", namespace="demo", cluster="same-leader"}'
            value: 1
  - name: 'a broker that is down when the operator comes back after hours is told: another replica saw it work'
    interval: 1m
    input_series:
      - series: 'sluice_probe_end_to_end_seconds_count{namespace="demo",cluster="kafka",broker="1",pod="a"}'
        values: '0+12x60 stale'
      - series: 'sluice_probe_errors_total{operation="leader",namespace="demo",cluster="kafka",broker="1",pod="b"}'
        values: '_x300 0+12x60'
    promql_expr_test:
      - expr: count by (broker, cluster, namespace, severity) (ALERTS{alertname="SluiceBrokerDown", alertstate="firing"})
        eval_time: 5h20m
        exp_samples:
          - labels: '{severity="critical", broker="1", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'partitions without a leader, and too few replicas'
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_offlinepartitionscount{instance="a",namespace="demo",cluster="kafka"}'
        values: '0x5 3x10'
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{instance="a",namespace="demo",cluster="kafka"}'
        values: '0x30'
      - series: 'kafka_server_replicamanager_underminisrpartitioncount{instance="b",namespace="demo",cluster="other"}'
        values: '0x5 2x10'
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{instance="a",namespace="demo",cluster="kafka"}'
        values: '0x5 4x30'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluicePartitionsUnavailable", alertstate="firing"})
        eval_time: 4m
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluicePartitionsUnavailable", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", cluster="kafka"}'
            value: 1
          - labels: '{severity="critical", namespace="demo", cluster="other"}'
            value: 1
      - expr: count by (severity) (ALERTS{alertname="SluiceReplicasMissing", alertstate="firing"})
        eval_time: 15m
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluiceReplicasMissing", alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - labels: '{severity="warning", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'no controller is active'
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="a",namespace="demo",cluster="kafka"}'
        values: '1x5 0x20'
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="b",namespace="demo",cluster="kafka"}'
        values: '0x30'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceNoController", alertstate="firing"})
        eval_time: 5m
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluiceNoController", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'all controllers are down, and a broker runs'
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{instance="a",namespace="demo",cluster="kafka"}'
        values: '1x5 stale'
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{instance="b",namespace="demo",cluster="kafka"}'
        values: '0x30'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceNoController", alertstate="firing"})
        eval_time: 5m
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluiceNoController", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'one replica leads, then none'
    interval: 1m
    input_series:
      - series: 'sluice_leader{namespace="sluice-system",job="sluice-metrics",pod="a"}'
        values: '1x10 0x20'
      - series: 'sluice_leader{namespace="sluice-system",job="sluice-metrics",pod="b"}'
        values: '0x30'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceWithoutLeader", alertstate="firing"})
        eval_time: 10m
      - expr: count by (job, namespace, severity) (ALERTS{alertname="SluiceWithoutLeader", alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - labels: '{severity="critical", namespace="sluice-system", job="sluice-metrics"}'
            value: 1
  - name: 'no operator at all'
    interval: 1m
    input_series:
      - series: 'up{job="sluice-metrics"}'
        values: '0x10'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceWithoutLeader", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - labels: '{severity="critical"}'
            value: 1
  - name: 'errors again and again; one of a moment does not count; a queue that is never empty'
    interval: 1m
    input_series:
      - series: 'sluice_reconciles_total{kind="Topic",outcome="error"}'
        values: '0+1x60'
      - series: 'sluice_reconciles_total{kind="User",outcome="error"}'
        values: '0x20 2x40'
      - series: 'sluice_queue_depth{kind="ReplayJob",pod="a"}'
        values: '3x70'
      - series: 'sluice_queue_depth{kind="ReplayJob",pod="b"}'
        values: '0x70'
      - series: 'sluice_queue_depth{kind="Topic",pod="a"}'
        values: '5 0 7 0 5x60'
    promql_expr_test:
      - expr: count by (kind, severity) (ALERTS{alertname="SluiceReconcileFailing", alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - labels: '{severity="warning", kind="Topic"}'
            value: 1
          - labels: '{severity="warning", kind="ReplayJob"}'
            value: 1
  - name: 'an object that is not ready, whatever its reason; one that is rolled is told as a roll'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="Topic",namespace="demo",name="orders",reason="TooFewBrokers"}'
        values: '0x10 _x60'
      - series: 'sluice_object_ready{kind="Topic",namespace="demo",name="orders",reason="KafkaUnreachable"}'
        values: '_x10 0x60'
      - series: 'sluice_object_ready{kind="Topic",namespace="demo",name="fine",reason="Ready"}'
        values: '1x70'
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="kafka",reason="Upgrading"}'
        values: '0x30 _x60'
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="kafka",reason="UpgradePaused"}'
        values: '_x30 0x60'
      - series: 'sluice_last_successful_reconcile_timestamp_seconds{kind="Topic",namespace="demo",name="fine"}'
        values: '0+60x80'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceObjectNotReady", alertstate="firing"})
        eval_time: 14m
      - expr: count by (kind, name, namespace, severity) (ALERTS{alertname="SluiceObjectNotReady", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{severity="warning", kind="Topic", namespace="demo", name="orders"}'
            value: 1
      - expr: count by (severity) (ALERTS{alertname="SluiceRollStuck", alertstate="firing"})
        eval_time: 50m
      - expr: count by (kind, name, namespace, severity) (ALERTS{alertname="SluiceRollStuck", alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{severity="warning", kind="MessagingCluster", namespace="demo", name="kafka"}'
            value: 1
  - name: 'a sick leader is told at once, and by no other alert on readiness'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="kafka",reason="SickLeader"}'
        values: '_x5 0x80'
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="fine",reason="Ready"}'
        values: '1x85'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceSickLeader", alertstate="firing"})
        eval_time: 5m
      - expr: count by (name, namespace, severity) (ALERTS{alertname="SluiceSickLeader", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", name="kafka"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname=~"SluiceObjectNotReady|SluiceRollStuck", alertstate="firing"})
        eval_time: 80m
  - name: 'clients that fail on a canary are told at once, and the pause counts as a roll without progress'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="kafka",reason="Upgrading"}'
        values: '0x5 stale'
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="kafka",reason="ClientsFailing"}'
        values: '_x6 0x80'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceCanaryClientsFailing", alertstate="firing"})
        eval_time: 5m
      - expr: count by (name, namespace, severity) (ALERTS{alertname="SluiceCanaryClientsFailing", alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", name="kafka"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname=~"SluiceObjectNotReady|SluiceRollStuck", alertstate="firing"})
        eval_time: 62m
        exp_samples:
          - labels: '{alertname="SluiceRollStuck"}'
            value: 1
  - name: 'replicas that are moved, slowly in one cluster and not at all in the other'
    interval: 1m
    input_series:
      - series: 'sluice_replicas_to_move{namespace="demo",cluster="kafka"}'
        values: '7x220'
      - series: 'sluice_replicas_to_move{namespace="demo",cluster="slow"}'
        values: '9x110 8x110'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceMovesStuck", alertstate="firing"})
        eval_time: 170m
      - expr: count by (namespace, cluster, severity) (ALERTS{alertname="SluiceMovesStuck", alertstate="firing"})
        eval_time: 200m
        exp_samples:
          - labels: '{severity="warning", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'rolls that take hours: with a long soak, with a broker that catches up, and without progress'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="soaking",reason="Upgrading"}'
        values: '0x200'
      - series: 'sluice_roll_progress_timestamp_seconds{namespace="demo",cluster="soaking"}'
        values: '0+60x200'
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="copying",reason="RollBlocked"}'
        values: '0x200'
      - series: 'sluice_replication_lag_records{namespace="demo",cluster="copying",broker="1",topic="orders"}'
        values: '300000-1000x200'
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="stuck",reason="RollBlocked"}'
        values: '0x200'
      - series: 'sluice_roll_progress_timestamp_seconds{namespace="demo",cluster="stuck"}'
        values: '0+60x100 6000x100'
      - series: 'sluice_replication_lag_records{namespace="demo",cluster="stuck",broker="1",topic="orders"}'
        values: '1000+1000x200'
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="back",reason="UpgradeRolledBack"}'
        values: '_x120 0x80'
      - series: 'sluice_replication_lag_records{namespace="demo",cluster="back",broker="1",topic="orders"}'
        values: '300000-1000x200'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceRollStuck", alertstate="firing"})
        eval_time: 160m
      - expr: count by (name) (ALERTS{alertname="SluiceRollStuck", alertstate="firing"})
        eval_time: 190m
        exp_samples:
          - labels: '{name="stuck"}'
            value: 1
          - labels: '{name="back"}'
            value: 1
  - name: 'large replicas that are copied for hours, one after the other, and a replica that producers outrun'
    interval: 1m
    input_series:
      - series: 'sluice_replicas_to_move{namespace="demo",cluster="large"}'
        values: '2x240 1x240'
      - series: 'sluice_replication_lag_records{namespace="demo",cluster="large",broker="1",topic="orders"}'
        values: '241000-1000x240 241000-1000x240'
      - series: 'sluice_replicas_to_move{namespace="demo",cluster="outrun"}'
        values: '1x480'
      - series: 'sluice_replication_lag_records{namespace="demo",cluster="outrun",broker="1",topic="orders"}'
        values: '241000+10x480'
    promql_expr_test:
      - expr: count by (cluster) (max_over_time(ALERTS{alertname="SluiceMovesStuck", alertstate="firing"}[8h]))
        eval_time: 480m
        exp_samples:
          - labels: '{cluster="outrun"}'
            value: 1
  - name: 'an object that nobody looks at'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="Topic",namespace="demo",name="orders",reason="Ready"}'
        values: '1x100'
      - series: 'sluice_last_successful_reconcile_timestamp_seconds{kind="Topic",namespace="demo",name="orders"}'
        values: '0x100'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceObjectNotReady", alertstate="firing"})
        eval_time: 70m
      - expr: count by (kind, name, namespace, severity) (ALERTS{alertname="SluiceObjectNotReady", alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - labels: '{severity="warning", kind="Topic", namespace="demo", name="orders"}'
            value: 1
  - name: 'a standby stops following'
    interval: 1m
    input_series:
      - series: 'sluice_standby_complete_until_timestamp_seconds{namespace="demo",cluster="west"}'
        values: '0x30'
      - series: 'sluice_standby_complete_until_timestamp_seconds{namespace="demo",cluster="well"}'
        values: '0+60x30'
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="SluiceStandbyBehind", alertstate="firing"})
        eval_time: 9m
      - expr: count by (cluster) (ALERTS{alertname="SluiceStandbyBehind", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - labels: '{cluster="west"}'
            value: 1
  - name: 'a standby fills for hours, and its operator restarts'
    interval: 1m
    input_series:
      - series: 'sluice_standby_filling{namespace="demo",cluster="west"}'
        values: '1x200 stale _x3 1x200'
      - series: 'sluice_standby_filling{namespace="demo",cluster="well"}'
        values: '1x300 0x100'
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="west",reason="Restoring"}'
        values: '0x200'
      - series: 'sluice_object_ready{kind="MessagingCluster",namespace="demo",name="restored",reason="Restoring"}'
        values: '0x200'
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="SluiceStandbyFilling", alertstate="firing"})
        eval_time: 5h
      - expr: count by (cluster) (ALERTS{alertname="SluiceStandbyFilling", alertstate="firing"})
        eval_time: 6h
        exp_samples:
          - labels: '{cluster="west"}'
            value: 1
      - expr: count by (name) (ALERTS{alertname="SluiceObjectNotReady", alertstate="firing"})
        eval_time: 1h
        exp_samples:
          - labels: '{name="restored"}'
            value: 1
  - name: 'a standby keeps records that its primary has lost, until the loss is accepted'
    interval: 1m
    input_series:
      - series: 'sluice_standby_lost_on_primary{namespace="demo",cluster="west"}'
        values: '0x5 1x10 0x10'
      - series: 'sluice_standby_lost_on_primary{namespace="demo",cluster="well"}'
        values: '0x27'
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="SluicePrimaryLostRecords", alertstate="firing"})
        eval_time: 5m
      - expr: count by (cluster) (ALERTS{alertname="SluicePrimaryLostRecords", alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - labels: '{cluster="west"}'
            value: 1
      - expr: count by (cluster) (ALERTS{alertname="SluicePrimaryLostRecords", alertstate="firing"})
        eval_time: 20m
  - name: 'the archive of a primary that has lost records reports a new gap'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="east",type="WithoutGaps",status="False",reason="RecordsMissed"}'
        values: '1x30'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceArchiveIncomplete", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{name="east"}'
            value: 1
  - name: 'a previous primary is not closed'
    interval: 1m
    input_series:
      - series: 'sluice_standby_previous_primary_open{namespace="demo",cluster="west"}'
        values: '1x30'
      - series: 'sluice_standby_previous_primary_open{namespace="demo",cluster="well"}'
        values: '1x5 0x25'
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="SluicePreviousPrimaryOpen", alertstate="firing"})
        eval_time: 10m
      - expr: count by (cluster) (ALERTS{alertname="SluicePreviousPrimaryOpen", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{cluster="west"}'
            value: 1
  - name: 'a cluster has opened with an erased key, and nobody repeats the erasure'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="demo",name="west",type="ErasuresComplete",status="False",reason="ErasedKeyRemains"}'
        values: '1x30'
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="demo",name="repeated",type="ErasuresComplete",status="False",reason="ErasedKeyRemains"}'
        values: '1x5 stale'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="main",type="ErasuresComplete",status="False",reason="Progressing"}'
        values: '1x30'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceErasedKeyRemains", alertstate="firing"})
        eval_time: 10m
      - expr: count by (name) (ALERTS{alertname="SluiceErasedKeyRemains", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{name="west"}'
            value: 1
  - name: 'of the objects that wait for a promotion, only an erasure is a problem'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="Archive",namespace="demo",name="main",reason="Standby"}'
        values: '0x30'
      - series: 'sluice_object_ready{kind="Topic",namespace="demo",name="orders",reason="Standby"}'
        values: '0x30'
      - series: 'sluice_object_ready{kind="Erasure",namespace="demo",name="ann",reason="Standby"}'
        values: '0x30'
      - series: 'sluice_archive_restore_point_timestamp_seconds{namespace="demo",name="main"}'
        values: '0x30'
      - series: 'sluice_archive_late_after_seconds{namespace="demo",name="main"}'
        values: '120x30'
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{namespace="demo", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="SluiceObjectNotReady", name="ann"}'
            value: 1
  - name: 'the archive of a previous primary is not expected to have restore points'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="Archive",namespace="demo",name="main",reason="Demoted"}'
        values: '0x15'
      - series: 'sluice_archive_restore_point_timestamp_seconds{namespace="demo",name="main"}'
        values: '0x15'
      - series: 'sluice_archive_late_after_seconds{namespace="demo",name="main"}'
        values: '120x15'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SluiceArchiveBehind", alertstate="firing"})
        eval_time: 15m
  - name: 'an archive gets no restore points'
    interval: 1m
    input_series:
      - series: 'sluice_archive_restore_point_timestamp_seconds{namespace="demo",name="main"}'
        values: '0x30'
      - series: 'sluice_archive_restore_point_timestamp_seconds{namespace="demo",name="well"}'
        values: '0+60x30'
      - series: 'sluice_archive_restore_point_timestamp_seconds{namespace="demo",name="patient"}'
        values: '0x30'
      - series: 'sluice_archive_late_after_seconds{namespace="demo",name="main"}'
        values: '120x30'
      - series: 'sluice_archive_late_after_seconds{namespace="demo",name="well"}'
        values: '120x30'
      - series: 'sluice_archive_late_after_seconds{namespace="demo",name="patient"}'
        values: '1200x30'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceArchiveBehind", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{severity="critical"}'
            value: 2
      - expr: count by (severity) (ALERTS{alertname="SluiceArchiveBehind", alertstate="firing"})
        eval_time: 9m
      - expr: count by (name, namespace, severity) (ALERTS{alertname="SluiceArchiveBehind", alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - labels: '{severity="critical", namespace="demo", name="main"}'
            value: 1
  - name: 'an archive has a point in the future, or a transaction that never ends'
    interval: 1m
    input_series:
      - series: 'sluice_archive_restore_point_timestamp_seconds{namespace="demo",name="future"}'
        values: '259200x30'
      - series: 'sluice_archive_late_after_seconds{namespace="demo",name="future"}'
        values: '120x30'
      - series: 'sluice_archive_restore_point_timestamp_seconds{namespace="demo",name="hanging"}'
        values: '0+60x30'
      - series: 'sluice_archive_late_after_seconds{namespace="demo",name="hanging"}'
        values: '120x30'
      - series: 'sluice_object_ready{kind="Archive",namespace="demo",name="hanging",reason="PartitionsStuck"}'
        values: '0x30'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceArchiveBehind", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{name="future"}'
            value: 1
          - labels: '{name="hanging"}'
            value: 1
  - name: 'an archive leaves a topic out'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="main",type="AllTopicsArchived",status="False",reason="TopicsLeftOut"}'
        values: '1x30'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="well",type="Verified",status="Unknown",reason="Progressing"}'
        values: '1x30'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="well",type="WithoutGaps",status="False",reason="RecordsMissedEarlier"}'
        values: '1x30'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceArchiveIncomplete", alertstate="firing"})
        eval_time: 10m
      - expr: count by (name, reason, severity) (ALERTS{alertname="SluiceArchiveIncomplete", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{severity="warning", name="main", reason="TopicsLeftOut"}'
            value: 1
  - name: 'Erasures wait for a lost pack'
    interval: 2m
    input_series:
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="main",type="ErasuresComplete",status="False",reason="ArchiveDamaged"}'
        values: '1x20'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="well",type="ErasuresComplete",status="False",reason="Progressing"}'
        values: '1x20'
    promql_expr_test:
      - expr: count by (name, type) (ALERTS{alertname="SluiceArchiveIncomplete", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{name="main", type="ErasuresComplete"}'
            value: 1
  - name: 'the writer of an archive never catches up with a new topic'
    interval: 2m
    input_series:
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="main",type="AllTopicsArchived",status="False",reason="Progressing"}'
        values: '1x200'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="well",type="AllTopicsArchived",status="False",reason="Progressing"}'
        values: '1x60 stale _x78 1x60'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceArchiveIncomplete", alertstate="firing"})
        eval_time: 5h
      - expr: count by (name, reason) (ALERTS{alertname="SluiceArchiveIncomplete", alertstate="firing"})
        eval_time: 6h20m
        exp_samples:
          - labels: '{name="main", reason="Progressing"}'
            value: 1
  - name: 'the root key of an archive is rotated'
    interval: 4m
    input_series:
      - series: 'sluice_archive_key_rotation_timestamp_seconds{namespace="demo",name="main"}'
        values: '-86000x10'
      - series: 'sluice_archive_key_rotation_timestamp_seconds{namespace="demo",name="well"}'
        values: '-90000x10'
    promql_expr_test:
      - expr: count by (name, namespace, severity) (ALERTS{alertname="SluiceArchiveKeyRotated", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - labels: '{severity="warning", namespace="demo", name="main"}'
            value: 1
      - expr: count by (severity) (ALERTS{alertname="SluiceArchiveKeyRotated", alertstate="firing"})
        eval_time: 20m
  - name: 'a check that Sluice can''t perform is reported once, and not as a finding'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="demo",name="blind",type="LagWithinObjective",status="Unknown",reason="LagUnknown"}'
        values: '1x70'
      - series: 'sluice_object_ready{kind="ConsumerGroup",namespace="demo",name="blind",reason="Ready"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="empty",type="WritersFit",status="Unknown",reason="NoEvidence"}'
        values: '1x70'
      - series: 'sluice_object_ready{kind="Topic",namespace="demo",name="empty",reason="Ready"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="paused",type="CeilingKept",status="Unknown",reason="Paused"}'
        values: '1x70'
      - series: 'sluice_object_ready{kind="Topic",namespace="demo",name="paused",reason="Paused"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="away",type="Readable",status="Unknown",reason="KafkaUnreachable"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="away",type="WithoutGaps",status="Unknown",reason="KafkaUnreachable"}'
        values: '1x70'
      - series: 'sluice_object_ready{kind="Archive",namespace="demo",name="away",reason="KafkaUnreachable"}'
        values: '0x70'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceCheckUnknown", alertstate="firing"})
        eval_time: 25m
      - expr: count by (alertname, name) (ALERTS{alertstate="firing", name!=""})
        eval_time: 65m
        exp_samples:
          - labels: '{alertname="SluiceCheckUnknown", name="blind"}'
            value: 1
          - labels: '{alertname="SluiceCheckUnknown", name="paused"}'
            value: 1
          - labels: '{alertname="SluiceObjectNotReady", name="away"}'
            value: 1
  - name: 'an archive fails the tests of its bucket, and its locks fall behind'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="main",type="Readable",status="False",reason="ReadCheckFailed"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="held",type="Locked",status="False",reason="LocksBehind"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="demo",name="denied",type="BucketSuitable",status="False",reason="BucketCheckFailed"}'
        values: '1x70'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceArchiveBucketUnsuitable", alertstate="firing"})
        eval_time: 10m
      - expr: count by (name, severity) (ALERTS{alertname="SluiceArchiveBucketUnsuitable", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{severity="warning", name="denied"}'
            value: 1
      - expr: count by (name) (ALERTS{alertname="SluiceArchiveUnreadable", alertstate="firing"})
        eval_time: 10m
      - expr: count by (name, severity) (ALERTS{alertname="SluiceArchiveUnreadable", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{severity="warning", name="main"}'
            value: 1
      - expr: count by (name) (ALERTS{alertname="SluiceArchiveLocksBehind", alertstate="firing"})
        eval_time: 50m
      - expr: count by (name, severity) (ALERTS{alertname="SluiceArchiveLocksBehind", alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{severity="warning", name="held"}'
            value: 1
  - name: 'a certificate ends soon'
    interval: 1m
    input_series:
      - series: 'sluice_certificate_not_after_timestamp_seconds{secret="kafka-node-certificates",kind="MessagingCluster",namespace="demo",name="kafka"}'
        values: '1728000x90'
      - series: 'sluice_certificate_not_after_timestamp_seconds{secret="kafka-cluster-ca",kind="MessagingCluster",namespace="demo",name="kafka"}'
        values: '8640000x90'
      # It lives for hours, and is renewed in time.
      - series: 'sluice_certificate_not_after_timestamp_seconds{secret="kafka-nodes-0-listeners",kind="MessagingCluster",namespace="demo",name="kafka"}'
        values: '21600x90'
      - series: 'sluice_certificate_renewal_timestamp_seconds{secret="kafka-nodes-0-listeners",kind="MessagingCluster",namespace="demo",name="kafka"}'
        values: '14400x90'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceCertificateExpiring", alertstate="firing"})
        eval_time: 30m
      - expr: count by (kind, name, namespace, secret, severity) (ALERTS{alertname="SluiceCertificateExpiring", alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - labels: '{severity="warning", secret="kafka-node-certificates", kind="MessagingCluster", namespace="demo", name="kafka"}'
            value: 1
  - name: 'a login in use is about to end, until its clients are restarted'
    interval: 1m
    input_series:
      - series: 'sluice_user_former_login_end_timestamp_seconds{namespace="shop",name="billing",login="billing~1"}'
        values: '3600x45 stale'
      - series: 'sluice_user_former_login_warning_timestamp_seconds{namespace="shop",name="billing",login="billing~1"}'
        values: '1800x45 stale'
      # It was replaced only a short while ago.
      - series: 'sluice_user_former_login_end_timestamp_seconds{namespace="shop",name="billing",login="billing~2"}'
        values: '1209600x60'
      - series: 'sluice_user_former_login_warning_timestamp_seconds{namespace="shop",name="billing",login="billing~2"}'
        values: '604800x60'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceLoginEnding", alertstate="firing"})
        eval_time: 29m
      - expr: count by (namespace, name, login, severity) (ALERTS{alertname="SluiceLoginEnding", alertstate="firing"})
        eval_time: 31m
        exp_samples:
          - labels: '{severity="warning", namespace="shop", name="billing", login="billing~1"}'
            value: 1
      - expr: count by (severity) (ALERTS{alertname="SluiceLoginEnding", alertstate="firing"})
        eval_time: 50m
  - name: 'a group that falls behind; one that catches up'
    interval: 1m
    input_series:
      - series: 'sluice_consumer_group_lag_seconds{group="slow",partition="0",namespace="demo",cluster="kafka",topic="orders"}'
        values: '0+60x60'
      - series: 'sluice_consumer_group_lag_records{group="slow",partition="0",namespace="demo",cluster="kafka",topic="orders"}'
        values: '0+100x60'
      - series: 'sluice_consumer_group_lag_seconds{group="quick",partition="0",namespace="demo",cluster="kafka",topic="orders"}'
        values: '9000-60x60'
      - series: 'sluice_consumer_group_lag_records{group="quick",partition="0",namespace="demo",cluster="kafka",topic="orders"}'
        values: '9000-100x60'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceConsumerGroupBehind", alertstate="firing"})
        eval_time: 15m
      - expr: count by (cluster, group, namespace, severity, topic) (ALERTS{alertname="SluiceConsumerGroupBehind", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{severity="warning", group="slow", namespace="demo", cluster="kafka", topic="orders"}'
            value: 1
  - name: 'dead letters that keep coming until a Redrive; one burst; old ones'
    interval: 1m
    input_series:
      - series: 'sluice_consumer_group_dead_letters{group="failing",namespace="demo",cluster="kafka",topic="dlq"}'
        values: '0x19 1+1x40 0x10'
      - series: 'sluice_consumer_group_dead_letters{group="burst",namespace="demo",cluster="kafka",topic="dlq"}'
        values: '0x19 500x50'
      - series: 'sluice_consumer_group_dead_letters{group="old",namespace="demo",cluster="kafka",topic="dlq"}'
        values: '70x70'
    promql_expr_test:
      - expr: count by (cluster, group, namespace, severity, topic) (ALERTS{alertname="SluiceDeadLettersGrowing", alertstate="firing"})
        eval_time: 45m
      - expr: count by (cluster, group, namespace, severity, topic) (ALERTS{alertname="SluiceDeadLettersGrowing", alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - labels: '{severity="warning", group="failing", namespace="demo", cluster="kafka", topic="dlq"}'
            value: 1
      - expr: count by (cluster, group, namespace, severity, topic) (ALERTS{alertname="SluiceDeadLettersGrowing", alertstate="firing"})
        eval_time: 65m
  - name: 'groups of one id on clusters of one name do not hide each other'
    interval: 1m
    input_series:
      - series: 'sluice_consumer_group_lag_seconds{group="g",partition="0",namespace="demo",cluster="kafka",cluster_namespace="shared",topic="orders"}'
        values: '0+60x60'
      - series: 'sluice_consumer_group_lag_records{group="g",partition="0",namespace="demo",cluster="kafka",cluster_namespace="shared",topic="orders"}'
        values: '0+100x60'
      - series: 'sluice_consumer_group_lag_records{group="g",partition="0",namespace="demo",cluster="kafka",topic="orders"}'
        values: '90000-1000x60'
    promql_expr_test:
      - expr: count by (cluster_namespace) (ALERTS{alertname="SluiceConsumerGroupBehind", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{cluster_namespace="shared"}'
            value: 1
  - name: 'a budget burns only while both of two windows say so'
    interval: 1m
    input_series:
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="now",window="5m",namespace="demo",cluster="kafka"}'
        values: '1000x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="now",window="30m",namespace="demo",cluster="kafka"}'
        values: '33x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="now",window="1h",namespace="demo",cluster="kafka"}'
        values: '17x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="now",window="6h",namespace="demo",cluster="kafka"}'
        values: '2.8x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="long",window="5m",namespace="demo",cluster="kafka"}'
        values: '0x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="long",window="30m",namespace="demo",cluster="kafka"}'
        values: '8x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="long",window="1h",namespace="demo",cluster="kafka"}'
        values: '8x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="long",window="6h",namespace="demo",cluster="kafka"}'
        values: '7x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="over",window="5m",namespace="demo",cluster="kafka"}'
        values: '0x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="over",window="30m",namespace="demo",cluster="kafka"}'
        values: '0x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="over",window="1h",namespace="demo",cluster="kafka"}'
        values: '100x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="over",window="6h",namespace="demo",cluster="kafka"}'
        values: '17x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="brief",window="5m",namespace="demo",cluster="kafka"}'
        values: '100x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="brief",window="30m",namespace="demo",cluster="kafka"}'
        values: '17x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="brief",window="1h",namespace="demo",cluster="kafka"}'
        values: '8x5'
      - series: 'sluice_consumer_group_error_budget_burn_rate{group="brief",window="6h",namespace="demo",cluster="kafka"}'
        values: '1.4x5'
    promql_expr_test:
      - expr: count by (cluster, group, namespace, severity) (ALERTS{alertname="SluiceConsumerGroupBudgetBurnsFast", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - labels: '{severity="critical", group="now", namespace="demo", cluster="kafka"}'
            value: 1
      - expr: count by (cluster, group, namespace, severity) (ALERTS{alertname="SluiceConsumerGroupBudgetBurns", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - labels: '{severity="warning", group="long", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'a replay that has failed is told for an hour; what people gave up is not'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="bad",reason="Running"}'
        values: '0x10'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="bad",reason="PositionLost"}'
        values: '_x10 0x100'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="given-up",reason="Cancelled"}'
        values: '0x100'
    promql_expr_test:
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{severity="warning", reason="PositionLost", kind="ReplayJob", namespace="demo", name="bad"}'
            value: 1
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{severity="warning", reason="PositionLost", kind="ReplayJob", namespace="demo", name="bad"}'
            value: 1
      - expr: count by (severity) (ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 80m
  - name: 'a replay that an upgrade has stopped counts as failed'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="old",reason="RulesChanged"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{severity="warning", reason="RulesChanged", kind="ReplayJob", namespace="demo", name="old"}'
            value: 1
  - name: 'a replay that has failed is told once, though nobody spoke of it while another replica took the lead'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="old",reason="WorkerFailed",pod="a"}'
        values: '0x80 stale'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="old",reason="WorkerFailed",pod="b"}'
        values: '_x96 0x120'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="meanwhile",reason="WorkerFailed",pod="b"}'
        values: '_x96 0x120'
    promql_expr_test:
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 59m
        exp_samples:
          - labels: '{severity="warning", reason="WorkerFailed", kind="ReplayJob", namespace="demo", name="old"}'
            value: 1
      - expr: count by (severity) (ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 80m
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 100m
        exp_samples:
          - labels: '{severity="warning", reason="WorkerFailed", kind="ReplayJob", namespace="demo", name="meanwhile"}'
            value: 1
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 2h22m
        exp_samples:
          - labels: '{severity="warning", reason="WorkerFailed", kind="ReplayJob", namespace="demo", name="meanwhile"}'
            value: 1
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 2h34m
        exp_samples:
          - labels: '{severity="warning", reason="WorkerFailed", kind="ReplayJob", namespace="demo", name="meanwhile"}'
            value: 1
      - expr: count by (severity) (ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 2h50m
  - name: 'replays that wait for people, or run without getting on'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="waits",reason="AwaitingApproval"}'
        values: '0x100'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="no-pods",reason="WorkersNotStarted"}'
        values: '0x100'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="stuck",reason="Running"}'
        values: '0x100'
      - series: 'sluice_replay_offsets_done{namespace="demo",name="stuck"}'
        values: '7x100'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="moves",reason="Running"}'
        values: '0x100'
      - series: 'sluice_replay_offsets_done{namespace="demo",name="moves"}'
        values: '0+9x100'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceReplayStuck", alertstate="firing"})
        eval_time: 10m
      - expr: count by (severity) (ALERTS{alertname="SluiceReplayStuck", alertstate="firing"})
        eval_time: 55m
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayStuck", alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - labels: '{severity="warning", reason="Running", kind="ReplayJob", namespace="demo", name="stuck"}'
            value: 1
          - labels: '{severity="warning", reason="AwaitingApproval", kind="ReplayJob", namespace="demo", name="waits"}'
            value: 1
          - labels: '{severity="warning", reason="WorkersNotStarted", kind="ReplayJob", namespace="demo", name="no-pods"}'
            value: 1
  - name: 'a replay with gaps of its source in it, one that has held, and one that another replica looks after'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="rhythm",reason="Running"}'
        values: '0x180'
      - series: 'sluice_replay_offsets_done{namespace="demo",name="rhythm"}'
        values: '7x40 8x45 9x100'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="held",reason="Running"}'
        values: '0x20 stale _x29 0x130'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="held",reason="Holding"}'
        values: '_x21 0x29 stale'
      - series: 'sluice_replay_offsets_done{namespace="demo",name="held"}'
        values: '7x180'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="resumed",reason="Running"}'
        values: '0x20 stale _x29 0x40 stale'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="resumed",reason="Suspended"}'
        values: '_x21 0x29 stale'
      - series: 'sluice_replay_offsets_done{namespace="demo",name="resumed"}'
        values: '7x180'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="taken-over",reason="Running",pod="a"}'
        values: '0x80 stale'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="demo",name="taken-over",reason="Running",pod="b"}'
        values: '_x83 0x100'
      - series: 'sluice_replay_offsets_done{namespace="demo",name="taken-over",pod="a"}'
        values: '7x80 stale'
      - series: 'sluice_replay_offsets_done{namespace="demo",name="taken-over",pod="b"}'
        values: '_x83 7x100'
    promql_expr_test:
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayStuck", alertstate="firing"})
        eval_time: 75m
        exp_samples:
          - labels: '{severity="warning", reason="Running", kind="ReplayJob", namespace="demo", name="taken-over"}'
            value: 1
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayStuck", alertstate="firing"})
        eval_time: 100m
        exp_samples:
          - labels: '{severity="warning", reason="Running", kind="ReplayJob", namespace="demo", name="taken-over"}'
            value: 1
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayStuck", alertstate="firing"})
        eval_time: 112m
        exp_samples:
          - labels: '{severity="warning", reason="Running", kind="ReplayJob", namespace="demo", name="taken-over"}'
            value: 1
          - labels: '{severity="warning", reason="Running", kind="ReplayJob", namespace="demo", name="held"}'
            value: 1
      - expr: count by (kind, name, namespace, reason, severity) (ALERTS{alertname="SluiceReplayStuck", alertstate="firing"})
        eval_time: 150m
        exp_samples:
          - labels: '{severity="warning", reason="Running", kind="ReplayJob", namespace="demo", name="rhythm"}'
            value: 1
          - labels: '{severity="warning", reason="Running", kind="ReplayJob", namespace="demo", name="taken-over"}'
            value: 1
          - labels: '{severity="warning", reason="Running", kind="ReplayJob", namespace="demo", name="held"}'
            value: 1
  - name: 'a broken glass is told for an hour, also if the operator is restarted meanwhile, and the next one again'
    interval: 1m
    input_series:
      - series: 'sluice_replay_glass_broken_total{namespace="demo",name="urgent",pod="a"}'
        values: '_x10 1x20 stale'
      - series: 'sluice_replay_glass_broken_total{namespace="demo",name="twice",pod="a"}'
        values: '_x10 1x30 2x160'
      - series: 'sluice_replay_glass_broken_total{namespace="demo",name="by-another-replica",pod="a"}'
        values: '1x200'
      - series: 'sluice_replay_glass_broken_total{namespace="demo",name="by-another-replica",pod="b"}'
        values: '_x150 1x50'
    promql_expr_test:
      - expr: count by (name, namespace, severity) (ALERTS{alertname="SluiceGlassBroken", alertstate="firing", name!="by-another-replica"})
        eval_time: 9m
      - expr: count by (name, namespace, severity) (ALERTS{alertname="SluiceGlassBroken", alertstate="firing", name!="by-another-replica"})
        eval_time: 60m
        exp_samples:
          - labels: '{severity="warning", namespace="demo", name="urgent"}'
            value: 1
          - labels: '{severity="warning", namespace="demo", name="twice"}'
            value: 1
      - expr: count by (name, namespace, severity) (ALERTS{alertname="SluiceGlassBroken", alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - labels: '{severity="warning", namespace="demo", name="twice"}'
            value: 1
      - expr: count by (name, namespace, severity) (ALERTS{alertname="SluiceGlassBroken", alertstate="firing"})
        eval_time: 120m
      - expr: count by (name, namespace, severity) (ALERTS{alertname="SluiceGlassBroken", alertstate="firing"})
        eval_time: 160m
        exp_samples:
          - labels: '{severity="warning", namespace="demo", name="by-another-replica"}'
            value: 1
  - name: 'a broken glass names the kind, and is reported for an hour although its object is deleted'
    interval: 1m
    input_series:
      - series: 'sluice_replay_glass_broken_total{kind="MessagingCluster",namespace="demo",name="kafka",pod="a"}'
        values: '_x10 1x190'
      # It is deleted at once. Another one of its name counts on.
      - series: 'sluice_replay_glass_broken_total{kind="Erasure",namespace="demo",name="kafka",pod="a"}'
        values: '_x10 1x10 stale _x70 2x10 stale'
    promql_expr_test:
      - expr: count by (kind) (ALERTS{alertname="SluiceGlassBroken", alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - labels: '{kind="MessagingCluster"}'
            value: 1
          - labels: '{kind="Erasure"}'
            value: 1
      - expr: count by (kind) (ALERTS{alertname="SluiceGlassBroken", alertstate="firing"})
        eval_time: 85m
      - expr: count by (kind) (ALERTS{alertname="SluiceGlassBroken", alertstate="firing"})
        eval_time: 95m
        exp_samples:
          - labels: '{kind="Erasure"}'
            value: 1
  - name: 'a gap in the audit log is reported for an hour'
    interval: 1m
    input_series:
      - series: 'sluice_audit_failures_total{namespace="demo",cluster="kafka",cause="FactsLost",pod="a"}'
        values: '_x10 1x190'
    promql_expr_test:
      - expr: count by (cause, cluster, namespace, severity) (ALERTS{alertname="SluiceAuditIncomplete", alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - labels: '{severity="warning", namespace="demo", cluster="kafka", cause="FactsLost"}'
            value: 1
      - expr: count by (cause, cluster, namespace, severity) (ALERTS{alertname="SluiceAuditIncomplete", alertstate="firing"})
        eval_time: 80m
  - name: 'another replica takes the lead: nothing begins anew'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="Topic",namespace="demo",name="orders",reason="TooFewBrokers",pod="a"}'
        values: '0x10 _x60'
      - series: 'sluice_object_ready{kind="Topic",namespace="demo",name="orders",reason="TooFewBrokers",pod="b"}'
        values: '_x10 0x60'
    promql_expr_test:
      - expr: count by (kind, name, namespace, severity) (ALERTS{alertname="SluiceObjectNotReady", alertstate="firing"})
        eval_time: 17m
        exp_samples:
          - labels: '{severity="warning", kind="Topic", namespace="demo", name="orders"}'
            value: 1
  - name: 'a disk that is full in two days is told after an hour, also if another replica goes on measuring it'
    interval: 1m
    input_series:
      - series: 'sluice_disk_size_bytes{namespace="demo",cluster="kafka",broker="1",pod="a"}'
        values: '100000x60 _x120'
      - series: 'sluice_disk_free_bytes{namespace="demo",cluster="kafka",broker="1",pod="a"}'
        values: '57600-20x60 _x120'
      - series: 'sluice_disk_size_bytes{namespace="demo",cluster="kafka",broker="1",pod="b"}'
        values: '_x61 100000x119'
      - series: 'sluice_disk_free_bytes{namespace="demo",cluster="kafka",broker="1",pod="b"}'
        values: '_x61 56380-20x119'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceDiskFilling", alertstate="firing"})
        eval_time: 1h
      - expr: count by (broker, cluster, namespace, severity) (ALERTS{alertname="SluiceDiskFilling", alertstate="firing"})
        eval_time: 1h30m
        exp_samples:
          - labels: '{severity="warning", broker="1", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'losses of a group alarm, and so do its failing safety nets'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="demo",name="lost",type="OffsetsKept",status="False",reason="GroupDeleted"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="demo",name="letters",type="DeadLettersWithinLimit",status="False",reason="DeadLettersDeleted"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="demo",name="refused",type="SnapshotsTaken",status="False",reason="KafkaRefused"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="demo",name="blind",type="DeadLettersWithinLimit",status="Unknown",reason="TopicNotFound"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="demo",name="stuck",type="Stuck",status="True",reason="NoCommits"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="demo",name="read-only",type="SnapshotsTaken",status="False",reason="ReadOnly"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="demo",name="waiting",type="Stuck",status="True",reason="OpenTransaction"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertname=~"SluiceConsumerGroup.*", alertstate="firing"})
        eval_time: 31m
        exp_samples:
          - {labels: '{alertname="SluiceConsumerGroupLostRecords", name="lost"}', value: 1}
          - {labels: '{alertname="SluiceConsumerGroupLostRecords", name="letters"}', value: 1}
          - {labels: '{alertname="SluiceConsumerGroupUnprotected", name="refused"}', value: 1}
          - {labels: '{alertname="SluiceConsumerGroupUnprotected", name="blind"}', value: 1}
          - {labels: '{alertname="SluiceConsumerGroupStuck", name="stuck"}', value: 1}
  - name: 'a majority of the voters in one zone alarms, and neither unknown zones nor a change of controllers do'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="demo",name="crowded",type="QuorumSpread",status="False",reason="MajorityInOneZone"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="demo",name="blind",type="QuorumSpread",status="Unknown",reason="ZonesUnknown"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="demo",name="changing",type="QuorumSpread",status="False",reason="MajorityInOneZone"}'
        values: '1x10 stale'
    promql_expr_test:
      - expr: count by (name) (last_over_time(ALERTS{alertname="SluiceQuorumNotSpread", alertstate="firing"}[65m]))
        eval_time: 65m
        exp_samples:
          - {labels: '{name="crowded"}', value: 1}
  - name: 'partitions on too few racks alarm, unless replicas are being moved'
    interval: 1m
    input_series:
      - series: 'sluice_partitions_on_too_few_racks{namespace="demo",cluster="narrow"}'
        values: '15x70'
      - series: 'sluice_partitions_on_too_few_racks{namespace="demo",cluster="spread"}'
        values: '0x70'
      - series: 'sluice_partitions_on_too_few_racks{namespace="demo",cluster="repairing"}'
        values: '100-1x70'
      - series: 'sluice_replicas_to_move{namespace="demo",cluster="repairing"}'
        values: '100-1x70'
    promql_expr_test:
      - expr: count by (cluster) (last_over_time(ALERTS{alertname="SluicePartitionsOnTooFewRacks", alertstate="firing"}[65m]))
        eval_time: 65m
        exp_samples:
          - {labels: '{cluster="narrow"}', value: 1}
  - name: 'a principal that stays without a User alarms, and one whose User is soon applied again does not'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="demo",name="left",type="PrincipalsManaged",status="False",reason="PrincipalWithoutUser"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="demo",name="restored",type="PrincipalsManaged",status="False",reason="PrincipalWithoutUser"}'
        values: '_x15 1x10 stale'
    promql_expr_test:
      - expr: count by (name) (last_over_time(ALERTS{alertname="SluicePrincipalWithoutUser", alertstate="firing"}[35m]))
        eval_time: 35m
        exp_samples:
          - {labels: '{name="left"}', value: 1}
  - name: 'promises of retention that are at risk or broken alarm, and one that can not be checked does not'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="risk",type="KeptUntilConsumed",status="True",reason="UnconsumedAtRisk"}'
        values: '1x10'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="lost",type="KeptUntilConsumed",status="False",reason="UnconsumedDeleted"}'
        values: '1x10'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="late",type="FloorKept",status="False",reason="LateRecords"}'
        values: '1x10'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="ahead",type="CeilingKept",status="False",reason="FutureRecords"}'
        values: '1x10'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="silent",type="FloorKept",status="Unknown",reason="KafkaUnreachable"}'
        values: '1x10'
      - series: 'sluice_object_ready{kind="RetentionHold",namespace="demo",name="broken",reason="HoldBroken"}'
        values: '0x10'
      - series: 'sluice_object_ready{kind="RetentionHold",namespace="demo",name="well",reason="Enforced"}'
        values: '1x10'
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertname=~"SluiceUnconsumed.*|SluiceRetention.*|SluiceHold.*", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="SluiceUnconsumedAtRisk", name="risk"}', value: 1}
          - {labels: '{alertname="SluiceRetentionPromiseBroken", name="lost"}', value: 1}
          - {labels: '{alertname="SluiceRetentionPromiseBroken", name="late"}', value: 1}
          - {labels: '{alertname="SluiceRetentionPromiseBroken", name="ahead"}', value: 1}
          - {labels: '{alertname="SluiceHoldBroken", name="broken"}', value: 1}
  - name: 'a writer that one sample has seen alarms for an hour, and a custom partitioner or an empty log never'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="plain",type="WritersFit",status="False",reason="NotIdempotent"}'
        values: '1x4 stale'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="split",type="KeysFit",status="False",reason="WrongPartitioner"}'
        values: '1x4 stale'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="single",type="ReplicationFits",status="False",reason="UnsafeReplication"}'
        values: '1x30 stale'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="closed",type="KeysFit",status="Unknown",reason="KafkaRefused"}'
        values: '1x30 stale'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="custom",type="KeysFit",status="Unknown",reason="UnknownPartitioner"}'
        values: '1x90'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="empty",type="WritersFit",status="Unknown",reason="NoEvidence"}'
        values: '1x90'
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertname=~"SluiceDeliveryNotKept|SluiceKeysSplit", alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="SluiceDeliveryNotKept", name="plain"}', value: 1}
          - {labels: '{alertname="SluiceDeliveryNotKept", name="single"}', value: 1}
          - {labels: '{alertname="SluiceDeliveryNotKept", name="closed"}', value: 1}
          - {labels: '{alertname="SluiceKeysSplit", name="split"}', value: 1}
      - expr: count(ALERTS{alertname=~"SluiceDeliveryNotKept|SluiceKeysSplit"})
        eval_time: 70m
        exp_samples: []
  - name: 'a refused schema and a silent registry alarm, and a schema without versions does not'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="breaks",type="SchemaReady",status="False",reason="SchemaIncompatible"}'
        values: '1x15'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="single",type="SchemaReady",status="False",reason="SchemaUnversioned"}'
        values: '1x15'
      - series: 'sluice_object_condition_failing{kind="Topic",namespace="demo",name="waits",type="SchemaReady",status="Unknown",reason="RegistryUnreachable"}'
        values: '1x15'
    promql_expr_test:
      - expr: count by (alertname, name) (ALERTS{alertname=~"SluiceSchema.*", alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="SluiceSchemaRefused", name="breaks"}', value: 1}
          - {labels: '{alertname="SluiceSchemaRegistryUnreachable"}', value: 1}
  - name: 'a disk in balance, whose old segments go as new ones come, alarms nobody; one that is nearly full does'
    interval: 1m
    input_series:
      - series: 'sluice_disk_size_bytes{namespace="demo",cluster="kafka",broker="1"}'
        values: '100000x420'
      - series: 'sluice_disk_free_bytes{namespace="demo",cluster="kafka",broker="1"}'
        values: '30000-20x59 30000-20x59 30000-20x59 30000-20x59 30000-20x59 30000-20x59 30000-20x59'
      - series: 'sluice_disk_size_bytes{namespace="demo",cluster="kafka",broker="2"}'
        values: '100000x420'
      - series: 'sluice_disk_free_bytes{namespace="demo",cluster="kafka",broker="2"}'
        values: '9000x420'
    promql_expr_test:
      - expr: count by (broker, cluster, namespace, severity) (ALERTS{alertname="SluiceDiskFilling", alertstate="firing"})
        eval_time: 6h59m
        exp_samples:
          - labels: '{severity="warning", broker="2", namespace="demo", cluster="kafka"}'
            value: 1
  - name: 'a disk that fills alarms only if it cannot grow, or is nearly full all the same'
    interval: 1m
    input_series:
      - series: 'sluice_disk_size_bytes{namespace="demo",cluster="grows",broker="1"}'
        values: '100000x90'
      - series: 'sluice_disk_free_bytes{namespace="demo",cluster="grows",broker="1"}'
        values: '50000-100x90'
      - series: 'sluice_disk_growth_left_bytes{namespace="demo",cluster="grows",broker="1"}'
        values: '300000x90'
      - series: 'sluice_disk_size_bytes{namespace="demo",cluster="late",broker="1"}'
        values: '100000x90'
      - series: 'sluice_disk_free_bytes{namespace="demo",cluster="late",broker="1"}'
        values: '9000x90'
      - series: 'sluice_disk_growth_left_bytes{namespace="demo",cluster="late",broker="1"}'
        values: '300000x90'
      - series: 'sluice_disk_size_bytes{namespace="demo",cluster="grown",broker="1"}'
        values: '100000x90'
      - series: 'sluice_disk_free_bytes{namespace="demo",cluster="grown",broker="1"}'
        values: '50000-100x90'
      - series: 'sluice_disk_growth_left_bytes{namespace="demo",cluster="grown",broker="1"}'
        values: '0x90'
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="demo",name="grown",type="VolumesCanGrow",status="False",reason="VolumeLimitReached"}'
        values: '1x90'
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="SluiceDiskFilling", alertstate="firing"})
        eval_time: 89m
        exp_samples:
          - {labels: '{cluster="late"}', value: 1}
          - {labels: '{cluster="grown"}', value: 1}
      - expr: count by (name) (ALERTS{alertname="SluiceVolumesCannotGrow", alertstate="firing"})
        eval_time: 89m
        exp_samples:
          - {labels: '{name="grown"}', value: 1}
  - name: 'a disk that is not measured is reported, but not the disks of brokers that restart in turn or were removed'
    interval: 1m
    input_series:
      - series: 'sluice_disk_measured{namespace="demo",cluster="blind",broker="1"}'
        values: '1x10 0x50'
      - series: 'sluice_disk_measured{namespace="demo",cluster="rolling",broker="1"}'
        values: '1x10 0x12 1x36'
      - series: 'sluice_disk_measured{namespace="demo",cluster="rolling",broker="2"}'
        values: '1x22 0x12 1x24'
      - series: 'sluice_disk_measured{namespace="demo",cluster="rolling",broker="3"}'
        values: '1x34 0x12 1x12'
      - series: 'sluice_disk_measured{namespace="demo",cluster="shrunk",broker="1"}'
        values: '1x10 0x24 stale'
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="SluiceDiskNotMeasured", alertstate="firing"})
        eval_time: 35m
      - expr: count by (cluster) (ALERTS{alertname="SluiceDiskNotMeasured", alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{cluster="blind"}', value: 1}
  - name: 'one broker keeps its stray folders, and those of another one are deleted'
    interval: 1m
    input_series:
      - series: 'sluice_stray_bytes{namespace="demo",cluster="kafka",broker="1"}'
        values: '1024x70'
      - series: 'sluice_stray_bytes{namespace="demo",cluster="kafka",broker="2"}'
        values: '1024x20 0x50'
    promql_expr_test:
      - expr: count by (broker) (ALERTS{alertname="SluiceStrayFoldersKept", alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{broker="1"}', value: 1}
  - name: 'nobody collects the metrics of the nodes of one cluster, and those of another one come'
    interval: 1m
    input_series:
      - series: 'sluice_disk_size_bytes{namespace="demo",cluster="kafka",broker="1"}'
        values: '100x40'
      - series: 'sluice_disk_size_bytes{namespace="demo",cluster="seen",broker="1"}'
        values: '100x40'
      - series: 'kafka_server_replicamanager_underreplicatedpartitions{namespace="demo",cluster="seen",broker="1"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SluiceKafkaMetricsMissing", alertstate="firing"})
        eval_time: 10m
      - expr: count by (cluster, namespace, severity) (ALERTS{alertname="SluiceKafkaMetricsMissing", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{severity="warning", namespace="demo", cluster="kafka"}'
            value: 1
  - name: '50,000 dead letters in ten minutes exceed the limit until a Redrive sends them'
    interval: 1m
    input_series:
      - series: 'sluice_consumer_group_dead_letters{namespace="shop",cluster="demo",group="billing",topic="orders-dlq"}'
        values: '0x30 5000+5000x9 50000x360 0x10'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="billing",type="DeadLettersWithinLimit",status="False",reason="TooManyDeadLetters"}'
        values: '_x31 1x370 stale'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceDeadLettersOverLimit", alertstate="firing"})
        eval_time: 30m
      - expr: count by (name) (ALERTS{alertname="SluiceDeadLettersOverLimit", alertstate="firing"})
        eval_time: 31m
        exp_samples:
          - {labels: '{name="billing"}', value: 1}
      - expr: count by (name) (ALERTS{alertname="SluiceDeadLettersOverLimit", alertstate="firing"})
        eval_time: 400m
        exp_samples:
          - {labels: '{name="billing"}', value: 1}
      - expr: count by (name) (ALERTS{alertname="SluiceDeadLettersOverLimit", alertstate="firing"})
        eval_time: 403m
      - expr: count by (name) (max_over_time(ALERTS{alertname="SluiceDeadLettersGrowing", alertstate="firing"}[400m]))
        eval_time: 400m
  - name: '100 dead letters every 20 minutes exceed the limit'
    interval: 1m
    input_series:
      - series: 'sluice_consumer_group_dead_letters{namespace="shop",cluster="demo",group="billing",topic="orders-dlq"}'
        values: '0x19 100x19 200x19 300x19 400x19 500x19 600x19 700x19 800x19 900x19'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="billing",type="DeadLettersWithinLimit",status="False",reason="TooManyDeadLetters"}'
        values: '_x20 1x179'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceDeadLettersOverLimit", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{name="billing"}', value: 1}
      - expr: count by (name) (ALERTS{alertname="SluiceDeadLettersOverLimit", alertstate="firing"})
        eval_time: 199m
        exp_samples:
          - {labels: '{name="billing"}', value: 1}
      - expr: count by (name) (max_over_time(ALERTS{alertname="SluiceDeadLettersGrowing", alertstate="firing"}[199m]))
        eval_time: 199m
  - name: 'one dead letter every 10 minutes is growth, and within the limit'
    interval: 1m
    input_series:
      - series: 'sluice_consumer_group_dead_letters{namespace="shop",cluster="demo",group="billing",topic="orders-dlq"}'
        values: '0x19 1x9 2x9 3x9 4x9 4x9'
    promql_expr_test:
      - expr: count by (name) (max_over_time(ALERTS{alertname="SluiceDeadLettersOverLimit", alertstate="firing"}[69m]))
        eval_time: 69m
      - expr: count by (group) (max_over_time(ALERTS{alertname="SluiceDeadLettersGrowing", alertstate="firing"}[69m]))
        eval_time: 69m
        exp_samples:
          - {labels: '{group="billing"}', value: 1}
  - name: 'lag above its limit alarms, unless it is brief or an error budget still allows it'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="strict",type="LagWithinObjective",status="False",reason="Lagging"}'
        values: '1x30'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="tolerant",type="LagWithinObjective",status="False",reason="Lagging"}'
        values: '1x30'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="spent",type="LagWithinObjective",status="False",reason="Lagging"}'
        values: '1x30'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="brief",type="LagWithinObjective",status="False",reason="Lagging"}'
        values: '1x3 stale'
      - series: 'sluice_object_info{kind="ConsumerGroup",namespace="shop",name="strict",cluster="demo",group="Strict"}'
        values: '1x30'
      - series: 'sluice_object_info{kind="ConsumerGroup",namespace="shop",name="tolerant",cluster="demo",group="Tolerant"}'
        values: '1x30'
      - series: 'sluice_object_info{kind="ConsumerGroup",namespace="shop",name="spent",cluster="demo",group="Spent"}'
        values: '1x30'
      - series: 'sluice_consumer_group_error_budget_left_ratio{namespace="shop",cluster="demo",group="Tolerant"}'
        values: '0.5x30'
      - series: 'sluice_consumer_group_error_budget_left_ratio{namespace="shop",cluster="demo",group="Spent"}'
        values: '0x30'
      - series: 'sluice_consumer_group_error_budget_left_ratio{namespace="shop",cluster="other",group="Strict"}'
        values: '1x30'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceConsumerGroupLagOverLimit", alertstate="firing"})
        eval_time: 4m
      - expr: count by (name) (max_over_time(ALERTS{alertname="SluiceConsumerGroupLagOverLimit", alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples:
          - {labels: '{name="strict"}', value: 1}
          - {labels: '{name="spent"}', value: 1}
  - name: 'a spent error budget alarms for a day'
    interval: 5m
    input_series:
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="billing",type="WithinErrorBudget",status="False",reason="BudgetSpent"}'
        values: '1x320'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="burning",type="WithinErrorBudget",status="False",reason="BudgetBurning"}'
        values: '1x320'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceConsumerGroupBudgetSpent", alertstate="firing"})
        eval_time: 23h
        exp_samples:
          - {labels: '{name="billing"}', value: 1}
      - expr: count by (name) (ALERTS{alertname="SluiceConsumerGroupBudgetSpent", alertstate="firing"})
        eval_time: 25h
  - name: 'a group that waits for an open transaction alarms only if the transaction hangs'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="hanging",type="Stuck",status="True",reason="OpenTransaction"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="long",type="Stuck",status="True",reason="OpenTransaction"}'
        values: '1x15 stale'
    promql_expr_test:
      - expr: count by (name) (max_over_time(ALERTS{alertname="SluiceConsumerGroupStuck", alertstate="firing"}[40m]))
        eval_time: 40m
      - expr: count by (name) (ALERTS{alertname="SluiceConsumerGroupStuck", alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{name="hanging"}', value: 1}
  - name: 'backpressure alarms if it cannot set or remove a quota, and not while it works'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="helpless",type="Backpressure",status="False",reason="CannotSlow"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="ConsumerGroup",namespace="shop",name="working",type="Backpressure",status="True",reason="Lagging"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="User",namespace="shop",name="slowed",type="Slowed",status="True",reason="Lagging"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="User",namespace="shop",name="kept",type="Slowed",status="True",reason="ReadOnly"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceBackpressureFailing", alertstate="firing"})
        eval_time: 25m
      - expr: count by (name) (ALERTS{alertname="SluiceBackpressureFailing", alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{name="helpless"}', value: 1}
          - {labels: '{name="kept"}', value: 1}
  - name: 'clients that cannot be restarted alarm, and those that wait for their window do not'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="User",namespace="shop",name="stuck",type="ClientsRestarted",status="False",reason="RolloutStuck"}'
        values: '1x40'
      - series: 'sluice_object_condition_failing{kind="User",namespace="shop",name="waiting",type="ClientsRestarted",status="False",reason="WaitingForWindow"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceClientsNotRestarted", alertstate="firing"})
        eval_time: 25m
      - expr: count by (name) (ALERTS{alertname="SluiceClientsNotRestarted", alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{name="stuck"}', value: 1}
  - name: 'a setting of a cluster that is not applied for an hour alarms'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="shop",name="taken",type="BootstrapServicesReady",status="False",reason="Conflict"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="shop",name="uncovered",type="BootstrapServicesReady",status="False",reason="CertificateRefused"}'
        values: '1x70'
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="shop",name="slow",type="LogLevelsApplied",status="False",reason="LogLevelsPending"}'
        values: '1x3 stale'
    promql_expr_test:
      - expr: count by (name) (max_over_time(ALERTS{alertname="SluiceClusterSettingNotApplied", alertstate="firing"}[65m]))
        eval_time: 65m
        exp_samples:
          - {labels: '{name="uncovered"}', value: 1}
  - name: 'a bootstrap name that somebody takes back alarms within minutes, unlike one that is listed in advance'
    interval: 1m
    input_series:
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="shop",name="taken",type="BootstrapServicesReady",status="False",reason="Conflict"}'
        values: '1x5 stale'
      - series: 'sluice_object_condition_failing{kind="MessagingCluster",namespace="shop",name="early",type="BootstrapServicesReady",status="False",reason="ConfirmationRequired"}'
        values: '1x10'
    promql_expr_test:
      - expr: count by (name, severity) (ALERTS{alertname="SluiceBootstrapNameTaken", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{name="taken", severity="critical"}', value: 1}
      - expr: count by (name) (ALERTS{alertname="SluiceBootstrapNameTaken"})
        eval_time: 8m
  - name: 'an archive alarms soon if its cleanup fails, and after two days if it is delayed'
    interval: 5m
    input_series:
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="shop",name="failed",type="ErasuresComplete",status="False",reason="WorkerFailed"}'
        values: '1x600'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="shop",name="late",type="ExpiredOnTime",status="False",reason="ExpiryDelayed"}'
        values: '1x600'
      - series: 'sluice_object_condition_failing{kind="Archive",namespace="shop",name="one-day",type="KeysReplaced",status="False",reason="Progressing"}'
        values: '1x300 stale'
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="SluiceArchiveCleanupLate", alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - {labels: '{name="failed"}', value: 1}
      - expr: count by (name) (max_over_time(ALERTS{alertname="SluiceArchiveCleanupLate", alertstate="firing"}[44h]))
        eval_time: 44h
        exp_samples:
          - {labels: '{name="failed"}', value: 1}
      - expr: count by (name) (max_over_time(ALERTS{alertname="SluiceArchiveCleanupLate", alertstate="firing"}[49h]))
        eval_time: 49h
        exp_samples:
          - {labels: '{name="failed"}', value: 1}
          - {labels: '{name="late"}', value: 1}
  - name: 'a refused replay raises its alert for an hour although it has replaced a refused dry run'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="shop",name="again",reason="Refused"}'
        values: '0x140'
      - series: 'sluice_object_info{kind="ReplayJob",namespace="shop",name="again",cluster="demo",dry_run="true"}'
        values: '1x69 stale'
      - series: 'sluice_object_info{kind="ReplayJob",namespace="shop",name="again",cluster="demo"}'
        values: '_x70 1x70'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 69m
        exp_samples: []
      - expr: count(ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 75m
        exp_samples:
          - {labels: '{}', value: 1}
      - expr: count(ALERTS{alertname="SluiceReplayFailed", alertstate="firing"})
        eval_time: 135m
        exp_samples: []
  - name: 'a dry run that is refused or waits alarms nobody'
    interval: 1m
    input_series:
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="shop",name="real",reason="Refused"}'
        values: '0x70'
      - series: 'sluice_object_info{kind="ReplayJob",namespace="shop",name="real",cluster="demo"}'
        values: '1x70'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="shop",name="preview",reason="Refused"}'
        values: '0x70'
      - series: 'sluice_object_info{kind="ReplayJob",namespace="shop",name="preview",cluster="demo",dry_run="true"}'
        values: '1x70'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="shop",name="waits",reason="ArchiveNotFound"}'
        values: '0x70'
      - series: 'sluice_object_info{kind="ReplayJob",namespace="shop",name="waits",cluster="demo"}'
        values: '1x70'
      - series: 'sluice_object_ready{kind="ReplayJob",namespace="shop",name="preview-waits",reason="TopicNotFound"}'
        values: '0x70'
      - series: 'sluice_object_info{kind="ReplayJob",namespace="shop",name="preview-waits",cluster="demo",dry_run="true"}'
        values: '1x70'
    promql_expr_test:
      - expr: count by (name) (max_over_time(ALERTS{alertname="SluiceReplayFailed", alertstate="firing"}[69m]))
        eval_time: 69m
        exp_samples:
          - {labels: '{name="real"}', value: 1}
      - expr: count by (name) (max_over_time(ALERTS{alertname="SluiceReplayStuck", alertstate="firing"}[69m]))
        eval_time: 69m
        exp_samples:
          - {labels: '{name="waits"}', value: 1}
