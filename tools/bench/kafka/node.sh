#!/usr/bin/env bash
# Starts or stops one node that up.sh has prepared. `term` and `kill` return once the process has exited.
#
#   node.sh start|term|kill ID
set -euo pipefail
source "$(dirname "$0")/settings.sh"

[[ $# == 2 && $1 =~ ^(start|term|kill)$ ]] || { echo "usage: node.sh start|term|kill ID" >&2; exit 2; }
node=$data/node$2
[ -d "$node" ] || die "there is no node $2 in $data; run up.sh first"
pid=$(cat "$node/pid" 2>/dev/null || true)

# The pid may have been reused, so the process must also be a Kafka broker.
is_running() { [ -n "$pid" ] && grep -qsaF kafka.Kafka "/proc/$pid/cmdline"; }

# A JVM that is down to one thread is a zombie, which a container without an init process never reaps.
has_exited() { ! grep -qsE '^Threads:\s+([2-9]|[0-9]{2,})$' "/proc/$pid/status"; }

if [ "$1" = start ]; then
  is_running && exit 0
  ulimit -n "$(ulimit -Hn)" || true
  read -ra heap <<<"${KAFKA_ANCHOR_HEAP:--Xmx512m}"
  # Except for the heap size, these are the flags of Kafka's own start script.
  setsid java "${heap[@]}" -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 \
    -XX:+ExplicitGCInvokesConcurrent -XX:MaxInlineLevel=15 -Djava.awt.headless=true \
    -Dlog4j2.configurationFile="$data/log4j2.properties" -cp "$libs/*" kafka.Kafka "$node/server.properties" \
    >"$node/out.log" 2>&1 </dev/null &
  echo $! >"$node/pid"
elif is_running; then
  kill -s "${1^^}" "$pid"
  for _ in $(seq 600); do
    has_exited && exit 0
    sleep 0.1
  done
  kill -s KILL "$pid"
fi
