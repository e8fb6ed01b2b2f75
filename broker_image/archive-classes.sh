#!/bin/sh
# Runs when the image is built: starts two Kafka nodes as entrypoint.sh will, lets clients write, read and make
# transactions over TLS, and keeps the classes of one node as the JVM has them in memory (JEP 350). A node of the image
# starts with half of the CPU, and doesn't search jars for what it does for the first time while clients wait: as when it
# takes leaderships over. $1: file to write. The JVM does without the file where it doesn't fit, such as with a heap
# above 32 GB.
set -eu
archive=$1
home=${KAFKA_HOME:-/opt/kafka}
work=$(mktemp -d)
nodes=
trap 'kill $nodes 2>/dev/null || true; wait; rm -rf "$work"' EXIT
# Ports of its own, since builds share the machine's network where there are no namespaces.
port=$((20000 + $(od -An -N2 -tu2 /dev/urandom) % 10000))

fail() { cat "$work"/*/log "$work/said" >&2; exit 1; }

# A key for a minute, which never leaves this machine.
store=$work/keys.p12
keytool -genkeypair -alias node -keyalg EC -groupname secp256r1 -dname CN=node -ext san=ip:127.0.0.1 \
    -storetype PKCS12 -keystore "$store" -storepass only-for-this-build >"$work/said" 2>&1 || fail
cat >"$work/tls" <<EOF
ssl.keystore.type=PKCS12
ssl.keystore.location=$store
ssl.keystore.password=only-for-this-build
ssl.truststore.type=PKCS12
ssl.truststore.location=$store
ssl.truststore.password=only-for-this-build
EOF
{ cat "$work/tls" && echo security.protocol=SSL; } >"$work/client"

# start <id> <roles> <options of the JVM>
start() {
    mkdir -p "$work/$1/identity" "$work/$1/tmp"
    # Any id will do: nothing of these nodes stays.
    echo c2x1aWNlLWFyY2hpdmUtMQ >"$work/$1/identity/cluster-id"
    echo "0@127.0.0.1:$port:c2x1aWNlLWFyY2hpdmUtMg" >"$work/$1/identity/initial-controllers"
    { cat "$work/tls" && cat <<EOF; } >"$work/$1/server.properties"
node.id=$1
process.roles=$2
controller.quorum.bootstrap.servers=127.0.0.1:$port
controller.listener.names=CONTROLLER
inter.broker.listener.name=REPLICATION
listeners=REPLICATION://127.0.0.1:$((port + 1 + $1))$([ "$1" = 1 ] || echo ",CONTROLLER://127.0.0.1:$port")
listener.security.protocol.map=CONTROLLER:SSL,REPLICATION:SSL
ssl.client.auth=required
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:CN=node
log.dirs=$work/$1/data
# The default is one block of 128 MiB, which doesn't always fit into this small heap.
log.cleaner.dedupe.buffer.size=4194304
group.initial.rebalance.delay.ms=0
initial.broker.registration.timeout.ms=600000
offsets.topic.num.partitions=4
offsets.topic.replication.factor=2
transaction.state.log.num.partitions=4
transaction.state.log.replication.factor=2
transaction.state.log.min.isr=1
metric.reporters=io.strimzi.kafka.metrics.KafkaPrometheusMetricsReporter
kafka.metrics.reporters=io.strimzi.kafka.metrics.YammerPrometheusMetricsReporter
prometheus.metrics.reporter.listener=http://127.0.0.1:$((port + 3 + $1))
prometheus.metrics.reporter.listener.enable=true
EOF
    TMPDIR=$work/$1/tmp KAFKA_PROPERTIES=$work/$1/server.properties KAFKA_IDENTITY=$work/$1/identity NODE_ID=$1 \
        PROCESS_ROLES=$2 KAFKA_JVM_OPTS=$3 KAFKA_HEAP_OPTS=-Xmx256m "$home/bin/entrypoint.sh" >"$work/$1/log" 2>&1 &
    nodes="$nodes $!"
}
# started <id> <process>: wait for it. What hangs is given up after ten minutes: a busy machine is slow.
started() {
    waited=0
    until grep -q 'Kafka Server started' "$work/$1/log"; do
        kill -0 "$2" 2>/dev/null && [ "$waited" -lt 600 ] || fail
        sleep 1
        waited=$((waited + 1))
    done
}
# tool <name> <arguments>: one of Kafka's own
tool() {
    name=$1
    shift
    java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$home/libs/*" "org.apache.kafka.tools.$name" \
        --bootstrap-server "127.0.0.1:$((port + 1))" --command-config "$work/client" "$@" >"$work/said" 2>&1 || fail
}

start 0 broker,controller "-XX:TieredStopAtLevel=1 -XX:ArchiveClassesAtExit=$archive"
kept=$!
start 1 broker -XX:TieredStopAtLevel=1
other=$!
started 0 "$kept"
started 1 "$other"
tool TopicCommand --create --topic events --partitions 4 --replication-factor 2
tool ProducerPerformance --topic events --num-records 100 --record-size 100 --throughput 100 \
    --transactional-id writer --transaction-duration-ms 100
tool ConsumerPerformance --topic events --group readers --num-records 100
kill "$other" # its leaderships go over to the node whose classes are kept
wait "$other" || true
kill "$kept"
wait "$kept" || true # 143: ended by SIGTERM
[ -s "$archive" ] || fail
chmod 0644 "$archive"
