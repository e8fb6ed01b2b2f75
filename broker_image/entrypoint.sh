#!/bin/sh
# Starts a Kafka node. Formats its disk first if it is empty, and never decides by itself that a cluster is new:
# the operator has written that down in the identity (a mounted Secret). README.md has the contract.
# -f: options of java are words and not file names, whatever characters they have.
set -euf
# The kernel drops a signal that process 1 has no handler for. A format that has begun is finished first.
stopping=false
trap 'stopping=true' TERM

home=${KAFKA_HOME:-/opt/kafka}
properties=${KAFKA_PROPERTIES:-/etc/kafka/config/server.properties}
identity=${KAFKA_IDENTITY:-/etc/kafka/identity}

# The JVM takes its archive only for jars of the very same names, wherever links to them lie.
libs=$(readlink -f "$home/libs")
archive=$home/classes.jsa
[ ! -r "$archive" ] || archived=-XX:SharedArchiveFile=$archive

say() { echo "sluice: $*"; }
refuse() {
    echo "sluice: refusing to start: $*" >&2
    # The pod's status shows it.
    last_words=${KAFKA_TERMINATION_LOG:-/dev/termination-log}
    [ ! -w "$last_words" ] || echo "refused to start: $*" >"$last_words"
    exit 1
}
hand_over() {
    [ "$stopping" = false ] || { say "asked to stop before Kafka started"; exit 143; }
    exec "$home/bin/supervisor" "$@"
}
property() { sed -n "s/^$1=//p" "$2" | tail -n 1 | tr -d '\r'; }
word() { tr -d ' \n\r' <"$identity/$1"; }

: "${NODE_ID:?NODE_ID must say which Kafka node this is}"
: "${PROCESS_ROLES:?PROCESS_ROLES must say what this node is: controller, broker or both}"
[ -r "$properties" ] || refuse "$properties can't be read: the node's ConfigMap isn't mounted"
[ -r "$identity/cluster-id" ] || refuse "$identity/cluster-id can't be read: the cluster's identity Secret isn't mounted"

cluster_id=$(word cluster-id)
data=$(property log.dirs "$properties")
configured=$(property node.id "$properties")
[ -n "$data" ] || refuse "$properties doesn't say log.dirs"
[ "$configured" = "$NODE_ID" ] || refuse "NODE_ID is $NODE_ID, but $properties says node.id=$configured"

# A pod that was restored into another namespace would join the original's quorum as one of its members. The kubelet
# writes the pod's real name into the hosts file: POD.SERVICE.NAMESPACE.svc.DOMAIN.
hosts=${KAFKA_HOSTS:-/etc/hosts}
quorum=$(property controller.quorum.bootstrap.servers "$properties" | sed -n 's/^[^.,]*\.\([^.,]*\.[^.,]*\)\.svc:.*/\1/p')
if [ -n "$quorum" ] && [ -r "$hosts" ]; then
    here=$(sed -n "s/.*\.${quorum%.*}\.\([^.]*\)\.svc\..*/\1/p" "$hosts" | tr '\n' ' ')
    case " $here" in
        " " | *" ${quorum#*.} "*) ;;
        *) refuse "this pod is in namespace ${here%% *}, but its controllers are in namespace ${quorum#*.}." \
            "A copy could disturb the cluster there. Restore the backup into a namespace ${quorum#*.}." ;;
    esac
fi

# A disk that is full or can't be written is waited for, by the supervisor in this place, which then comes back here.
export KAFKA_PROPERTIES="$properties"
[ "${1:-}" = disk-works ] || hand_over --with-disk "${data%/*}" /bin/sh "$0" disk-works

format() {
    # A killed format leaves only what it wrote before meta.properties, which it writes last. Anything else that lies
    # there may be somebody's records.
    if [ -d "$data" ]; then
        left=$(find "$data" -mindepth 1 ! -type d \
            ! -path '*/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint*' \
            ! -name 'bootstrap.checkpoint*' ! -name 'meta.properties.tmp' | head -n 3)
        [ -z "$left" ] || refuse "$data has no meta.properties but isn't empty (such as $(echo "$left" | head -n 1))." \
            "If this is another cluster's or a damaged disk, look at it by hand; if it may be lost, empty the volume."
        find "$data" -mindepth 1 -delete
    fi

    set -- --cluster-id "$cluster_id" --config "$properties"
    if [ -s "$identity/format-version" ]; then
        set -- "$@" --release-version "$(word format-version)"
    fi
    controllers=""
    [ ! -s "$identity/initial-controllers" ] || controllers=$(word initial-controllers)
    bootstrapped=false
    [ ! -s "$identity/bootstrapped" ] || bootstrapped=$(word bootstrapped)
    initial=false
    case ",$controllers," in *",$NODE_ID@"*) initial=true ;; esac
    if [ "$bootstrapped" != true ] && [ "$initial" = true ]; then
        say "formatting $data as an initial controller of the new cluster $cluster_id"
        set -- "$@" --initial-controllers "$controllers"
    else
        # A controller that lost its disk gets a new directory id, and joins the quorum by itself.
        say "formatting $data as a node that joins the cluster $cluster_id"
        set -- "$@" --no-initial-controllers
    fi
    run -Xmx256m kafka.tools.StorageTool format "$@" || refuse "formatting $data failed (see above)"
    # Kafka itself waits for the disk with meta.properties only. Without the others, which a power cut can take, the node
    # would never start again.
    find "$data" -exec sync {} +
}

# The options are words, so they are not quoted: $KAFKA_HEAP_OPTS, $KAFKA_JVM_OPTS.
run() { java ${archived:-} -XX:+UseSerialGC -XX:TieredStopAtLevel=1 "-Dlog4j2.configurationFile=$home/config/log4j2.properties" -cp "$libs/*" "$@"; }

if [ -f "$data/meta.properties" ]; then
    found=$(property cluster.id "$data/meta.properties")
    [ "$found" = "$cluster_id" ] || refuse "the volume belongs to the Kafka cluster $found, and this node to $cluster_id." \
        "Nothing was changed. Give the node an empty volume, or bring back the Secret with the identity of $found."
    node=$(property node.id "$data/meta.properties")
    [ "$node" = "$NODE_ID" ] || refuse "the volume belongs to node $node of this cluster, and this is node $NODE_ID." \
        "Nothing was changed. Mount the volume of node $NODE_ID."
else
    format
fi

# Kafka reads the keys for tokens only from URLs that the JVM is told of.
keys=$(sed -n 's/^listener\.name\..*\.jwks\.endpoint\.url=//p' "$properties" | tr '\n' ,)

# The supervisor adds these levels to the configuration of Log4j, and follows their changes.
export SLUICE_LOG_LEVELS="$identity/log-levels"

# The operator writes the file before the pod has a machine, so the machine's zone can only be added here.
rack=${SLUICE_RACK:-}
[ -z "$(property broker.rack "$properties")" ] || rack=

say "starting Kafka node $NODE_ID ($PROCESS_ROLES) of cluster $cluster_id"
# The supervisor takes this process over: it is PID 1, and passes SIGTERM on, at which Kafka hands its leaderships over
# before it ends. A broker that dies otherwise is fenced by the supervisor.
# shellcheck disable=SC2086
hand_over "$properties" java ${archived:-} ${KAFKA_HEAP_OPTS:--Xms512m -Xmx512m} \
    -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 -XX:+ExplicitGCInvokesConcurrent \
    -XX:+ExitOnOutOfMemoryError -Djava.awt.headless=true \
    "-Djava.security.properties=$home/config/java.security" \
    "-Dlog4j2.configurationFile=$home/config/log4j2.properties" \
    ${keys:+"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${keys%,}"} \
    ${KAFKA_JVM_OPTS:-} -cp "$libs/*" kafka.Kafka "$properties" ${rack:+--override "broker.rack=$rack"}
