#!/usr/bin/env bash
# Starts 1 or 3 Apache Kafka nodes (KRaft, each a broker and a controller) on the loopback address, and prints their
# bootstrap list. It does not wait until they are ready, and leaves nodes that are already running alone.
#
#   up.sh 1|3 [NAME=VALUE ...]     the pairs are additional broker settings
#   PREPARE_ONLY=1 up.sh 3         configures and formats the nodes without starting them
set -euo pipefail
source "$(dirname "$0")/settings.sh"

nodes=${1:-}
[[ $nodes == [13] ]] || { echo "usage: up.sh 1|3 [NAME=VALUE ...]" >&2; exit 2; }
shift
port=${KAFKA_ANCHOR_PORT:-39100}
min_isr=$((nodes > 1 ? 2 : 1))
bash "$here/fetch.sh" >/dev/null
mkdir -p "$data"

# `ottla bench groups` reads group loading times from the log, which needs the info level.
cat >"$data/log4j2.properties" <<END
status = error
appender.console.type = Console
appender.console.name = out
appender.console.layout.type = PatternLayout
appender.console.layout.pattern = [%d] %p %m (%c)%n
rootLogger.level = info
rootLogger.appenderRef.out.ref = out
END

# An id that starts with a dash would be read as an option.
[ -s "$data/cluster.id" ] ||
  head -c 16 /dev/urandom | base64 | tr '+/' '-_' | tr -d = | sed 's/^-/A/' >"$data/cluster.id"

voters='' bootstrap=''
for id in $(seq "$nodes"); do
  voters+=${voters:+,}$id@127.0.0.1:$((port - 10 + id))
  bootstrap+=${bootstrap:+,}127.0.0.1:$((port + id))
done

formatting=()
for id in $(seq "$nodes"); do
  node=$data/node$id
  mkdir -p "$node"
  cat >"$node/server.properties" <<END
process.roles=broker,controller
node.id=$id
controller.quorum.voters=$voters
listeners=PLAINTEXT://127.0.0.1:$((port + id)),CONTROLLER://127.0.0.1:$((port - 10 + id))
advertised.listeners=PLAINTEXT://127.0.0.1:$((port + id))
controller.listener.names=CONTROLLER
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=PLAINTEXT
log.dirs=$node/log
offsets.topic.replication.factor=$nodes
transaction.state.log.replication.factor=$nodes
transaction.state.log.min.isr=$min_isr
share.coordinator.state.topic.replication.factor=$nodes
share.coordinator.state.topic.min.isr=$min_isr
auto.create.topics.enable=false
END
  printf '%s\n' "$@" >>"$node/server.properties"
  if [ ! -f "$node/log/meta.properties" ]; then
    java -Xmx128m -XX:TieredStopAtLevel=1 -cp "$libs/*" -Dlog4j2.configurationFile="$data/log4j2.properties" \
      kafka.tools.StorageTool format -t "$(cat "$data/cluster.id")" -c "$node/server.properties" \
      >"$node/format.out" 2>&1 &
    formatting[id]=$!
  fi
done
for id in "${!formatting[@]}"; do
  wait "${formatting[id]}" || die "could not format Kafka node $id: $(head -n 5 "$data/node$id/format.out")"
done

if [ "${PREPARE_ONLY:-0}" != 1 ]; then
  for id in $(seq "$nodes"); do bash "$here/node.sh" start "$id"; done
fi
echo "$bootstrap"
