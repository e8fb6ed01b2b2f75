"""The closing paragraphs of the command groups' help, which explain tasks that need a manifest, not a command."""

from typing import Final

TOPIC_JOBS: Final = """\b
Topics are created and changed with kubectl and a Topic manifest, as
docs/guides/topics.md shows:
  Create a topic:       kubectl apply -f FILE
  Change its settings:  set spec.config, such as retention.ms or cleanup.policy
  Add partitions:       raise spec.partitions, and set spec.allowPartitions too
  Change replication:   set spec.replicas
  Set its schema:       set spec.schema (docs/guides/topic-schemas.md)
  Empty (purge) it:     lower retention.ms for some minutes, as the guide shows
  Delete it:            set spec.deletionPolicy to Delete, and then run
                        kubectl delete topics.sluice.dev NAME
  Copy its records:     kubectl sluice replay create
"""
GROUP_JOBS: Final = """\b
Other jobs use kubectl and a ConsumerGroup manifest:
  Alert on lag:    set spec.lagObjective (docs/guides/consumer-groups.md)
  Delete a group:  stop its consumers, set spec.deletionPolicy to Delete, and
                   run kubectl delete consumergroups.sluice.dev NAME
                   (docs/guides/group-snapshots.md)
"""
USER_JOBS: Final = """\b
Users are created and changed with kubectl and a User manifest, as
docs/guides/users.md shows:
  Create a user:        kubectl apply -f FILE
  Add or remove ACLs:   set spec.acls
  Set quotas:           set spec.quotas
  Change its password:  kubectl sluice rotate user USER
  Delete a user:        kubectl delete users.sluice.dev NAME
  See a topic's ACLs:   kubectl sluice topic show TOPIC
"""
NODE_JOBS: Final = """\b
Other jobs on brokers:
  List brokers:         kubectl sluice status
  Change settings:      set spec.config of the MessagingCluster
                        (docs/guides/kafka-settings.md)
  Add brokers:          raise a node pool's replicas (docs/guides/brokers.md)
  Reassign partitions:  kubectl sluice rebalance
"""
