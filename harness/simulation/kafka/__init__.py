"""Kafka 4.4 in memory, for the product's own clients: ``KafkaAdmin``, the journal's and the replay worker's.

It has no threads or clock of its own, and sockets only with ``listeners.py``. A test in ``tests/integration/doubles``
holds it to a real broker::

    kafka = Kafka(now, random, brokers=3, config={"log.retention.hours": 24})  # config: static settings
    network = Network()
    network.add("kafka.example:9092", kafka)        # or the end of a host's name; any other address is unreachable
    with network.installed():                       # patches the product's connections
        await KafkaAdmin(ConnectionSettings(("kafka.example:9092",))).describe_topics()

Times are seconds since the epoch, but records' timestamps are milliseconds. Settings are text.

**State**

- ``topics[name]``: ``id``, ``created``, ``config`` (its own), ``setting(key)`` and ``number(key)`` (in effect), and
  ``partitions[i]`` with ``start``, ``end``, ``stable_end``, ``size``, ``leader``, ``replicas``, ``batches`` and
  ``records(committed=True)``. A `Record` has offset, key, value, headers, timestamp and appended.
- ``groups[id]``: ``type``, ``state``, ``members[id].assigned``, ``offsets[topic, partition]`` (a number) and
  ``commits[topic, partition]`` (with metadata and time). Set ``rebalancing`` to keep it so. ``group_configs[id]``.
- ``transactions[id]``; ``acls`` (a list of `Acl`); ``credentials[name][mechanism]``, ``accepts(name, password)``;
  ``quotas[user]``, or ``quotas[("client-id", id), ("user", name)]`` where None is the default.
- ``brokers[id]`` (host, port, rack, fenced, disk_bytes, config), ``static_config``, ``default_config`` (dynamic, of all
  brokers), ``setting(key, node=)``, ``features``, ``supported_features``, ``voters`` and ``observers`` (directory ids).

**Permissions.** A connection's principal is ``User:`` with ``map_login(SASL name)``, the certificate's common name, or
ANONYMOUS. A SASL login needs its password (``set_password``), a certificate ``trusts(pem)``, and a token its name
in ``tokens[token]``; it lasts until ``token_expiries[token]``, if that is set. With ``authorizer`` true, ACLs bind all
but ``super_users``: ``allows(principal, "Read", "Topic", name)``.

**Open listeners** follow broker_image/README.md. A client at a port in ``open_ports`` (a listener's name by its port)
acts as ``find_listener_user(listener)``. ``connect_anonymously(listener, address, node)`` gives a connection with
``user``, ``may("Read", "Topic", name)`` and ``close()``, whose use a broker with ``knows_open_listeners`` reports.

**Direct acts** need no permissions, run no hooks, and raise `RefusalError` where Kafka refuses:

- ``create_topic(name, partitions, config, replicas=)``, ``delete_topic(name)``, ``add_partitions(name, total)``,
  ``set_config(name, {key: value or None})``, ``delete_records(topic, partition, before)``, ``reassign``
- ``produce(topic, partition, *records, transaction=, compression=)`` writes one batch and returns its records. Each is
  ``NewRecord(key, value, headers, timestamp)``, such a tuple, or a value. Timestamp None is now; see `NO_TIMESTAMP`.
- ``transaction = begin(id, timeout_ms=)``, ``commit(transaction)``, ``abort(transaction)``, ``transaction.open``.
  ``begin_commit(transaction)`` and ``write_marker(transaction, partition or group id)`` commit it step by step.
- ``member = join(group, topics, type="classic" | "consumer" | "share")``, ``leave(group, member or all)``,
  ``rebalance(group)``, ``commit(group, {(topic, partition): offset}, member=, transaction=)``, ``delete_group``,
  ``set_group_config``. A commit without ``member`` is refused while the group has members.
- ``set_password(name, password or None)``, ``add_acl(principal, operation, resource, name, pattern=, permission=)``,
  ``remove_acl(acl)``, ``set_quotas(user, changes)``, ``set_broker_config(changes)``, ``start_broker``, ``stop_broker``

**Time.** ``clean()`` does what Kafka does by itself: retention, compaction, the expiry of offsets and groups, and
timeouts of transactions. With ``rolls_every_batch`` (the default) records go as early as Kafka may let them, because
each batch is a segment. Without it they go as late: segments roll by their settings, and compaction waits for its
ratio. Either way, compaction spares the active segment until another batch or ``partition.roll()`` closes it.

**Journal.** ``journal`` has a `Change` (time, principal, kind, subject, before, after, cause, records) for each change.
The principal is None for direct acts and ``clean()``.

==========================  ===========================  ==========================================================
kind                        subject                      before and after
==========================  ===========================  ==========================================================
create topic, delete topic  name                         the Topic, or None
partitions, topic config    name                         their number; the topic's own settings
append                      (topic, partition)           the end; ``records`` may be of an open transaction
remove                      (topic, partition)           the start; ``records`` without aborted ones; ``cause`` is
                                                         retention, compaction, DeleteRecords or DeleteTopics
offset                      (group, topic, partition)    a number or None; ``cause`` is commit, expiry,
                                                         OffsetDelete, DeleteGroups or DeleteTopics
members, delete group       group                        the members' ids; the Group, or None
transaction                 transactional id             its state; ``cause`` is timeout, fenced or None
acl, password, quota        principal; (name, mechanism) the Acl, the Credential or None; the quotas
==========================  ===========================  ==========================================================

Other kinds are group config, broker config, replicas, feature, voter, broker, controller, stray folder,
metadata restored and disk full.

**Hooks and faults**

- ``before_request(call)`` and ``after_write(call)`` get a `Call`: api, principal, writes, request, changes. An OSError
  that they raise is a lost connection; any other exception reaches the client's caller. ``latency()`` gives seconds.
- ``check_client(settings, where)`` runs before each login, and raises the client's error if the listener refuses it.
- ``after_change(change)`` gets each entry of the journal as it is made.
- ``unreachable``; ``offline``: a set of (topic, partition) without a leader; ``refuses``: error names by API, such as
  ``{"DeleteRecords": "POLICY_VIOLATION"}``; ``throttles``: True, or how many more Fetches get no partitions and
  ``throttle_ms``; ``unsupported`` (names of APIs) and ``max_versions`` (by name), which count for new connections.
- ``delayed_apis``: names of APIs whose requests get no response for as long as they are listed.
- ``protected_settings``: keys that a policy refuses in new and changed topics; ``hidden_topics``: unknown to Metadata.
- ``copies_slowly``: a reassignment that adds replicas runs until ``finish_reassignments()``; else it ends at once.
  ``finish_reassignment(partition)`` ends one. ``partition.extra_bytes`` gives a partition a size without records.
- ``limit_disks(bytes)``: disks get this size, and fill up. A broker without room for a batch stops, and as the leader
  answers KAFKA_STORAGE_ERROR. ``brokers[id].most_used_bytes`` is the peak. Without this, a disk only tells its size.
- ``fall_behind(node, places, missing_bytes=)`` takes followers out of sync until ``catch_up(node)``. With
  ``catches_up_slowly``, so does a stop of their broker.
- ``refusing_leaders`` serve no followers, and ``stalled_followers`` fetch nothing, but both send heartbeats. Writes
  then time out until ``shrink_isrs()`` drops the followers. ``produce_without_waiting`` adds what a failover loses.
  ``closed_brokers`` accept no connections, and aren't fenced either.
- A broker with ``cordoned.log.dirs`` gets no new partitions, and no assignment may include it, even if it has the
  replica. A broker that is down stays as it was (``is_cordoned``). ``unregistered_configs`` has what removed ones left.
- ``brokers[id].strays``: the folders of replicas that were moved or deleted while the broker was down.
- ``restore_metadata(back_up_metadata())``: topics and their replicas go back to a backup. Settings, ACLs and the
  registrations of brokers stay as they are. ``deleted_topic_ids`` has the deletions that the metadata log records.
- ``stop_controller(node)``, ``start_controller(node)``: without a majority, requests to the controller time out at
  once, and brokers go on describing the brokers and partitions as they were when it was lost.
- ``produced_bytes_per_second``: each Produce is told to pause for its size. ``verifies_transactions``: false as before
  Kafka 3.6. ``lost_markers``: how many of the next transactions end in none of their partitions (KAFKA-20734).
- ``compares_epochs``: a Fetch that names its last leader epoch learns where the log diverges; else that is ignored.
- ``encodes_listed_users``: the list of all users with passwords has ``a%40b`` for ``a@b``, as in Kafka 3.1.
- ``partition.elect_unclean(end)``: a replica leads that lacks the records from ``end`` on. An unclean election that a
  client asks for, or that a topic's setting allows, loses the ``missing_bytes`` of the new leader.
- ``partition.stop_compaction(node)``: from then on, a Fetch from that broker also gets what the others have compacted.

Not modelled: replicas that diverge otherwise, metadata that lags while there is a quorum, the effect of quotas, tiered
storage, topics that are created on first use, a transaction's batch that is sent twice, the records of Kafka's internal
topics, synonyms in DescribeConfigs, acknowledgements in share groups, and the connections of
``sluice.kafka.broker_fencing`` and ``sluice.kafka.tls_handshake``.
"""

from harness.simulation.kafka.answers import Call
from harness.simulation.kafka.batches import NO_TIMESTAMP, NewRecord, Record
from harness.simulation.kafka.cluster import Broker, Change, Kafka
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.groups import Commit
from harness.simulation.kafka.network import Network
from harness.simulation.kafka.security import Acl

__all__ = [
    "NO_TIMESTAMP",
    "Acl",
    "Broker",
    "Call",
    "Change",
    "Commit",
    "Kafka",
    "Network",
    "NewRecord",
    "Record",
    "RefusalError",
]
