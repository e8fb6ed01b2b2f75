#!/bin/sh
# Let PostgreSQL delete the changes that Debezium has written to Kafka, once a restore point includes them.
# Needs curl, jq, kubectl, psql with its PG* environment variables, and PostgreSQL 14 or later.
#
#   advance-slot.sh CONNECTOR_URL SLOT NAMESPACE ARCHIVE SECONDS
#
# The slot keeps the changes of at least SECONDS before the newest restore point.
set -eu
connector=$1
slot=$2
namespace=$3
archive=$4
seconds=$5

if ! curl -fsS "$connector/status" | jq -e '.connector.state == "RUNNING"' >/dev/null; then
  echo "the connector isn't running, so its slot remains where it is" >&2
  exit 1
fi
position=$(curl -fsS "$connector/offsets" | jq -e '.offsets[0].offset.lsn_commit')
needed=$(($(date +%s) + seconds))

until kubectl get archives.sluice.dev "$archive" -n "$namespace" -o json |
  jq -e -n --argjson needed "$needed" 'input | .status.restorePoint | fromdate > $needed' >/dev/null; do
  sleep 5
done

# PostgreSQL can't advance a slot that is in use.
trap 'curl -fsS -X PUT "$connector/resume"' EXIT
trap 'exit 1' INT TERM
curl -fsS -X PUT "$connector/stop"
for _ in $(seq 60); do
  [ "$(psql -XAtc "SELECT active FROM pg_replication_slots WHERE slot_name = '$slot'")" = t ] || break
  sleep 1
done
psql -XAtc "SELECT pg_replication_slot_advance('$slot', greatest('0/0'::pg_lsn + $position,
  (SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = '$slot')))"
