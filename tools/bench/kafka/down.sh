#!/usr/bin/env bash
# Kills the nodes that up.sh has started. With WIPE=1 it also deletes their data.
set -euo pipefail
source "$(dirname "$0")/settings.sh"

for node in "$data"/node[0-9]; do
  if [ -d "$node" ]; then bash "$here/node.sh" kill "${node##*node}" & fi
done
wait
if [ "${WIPE:-0}" = 1 ]; then rm -rf "$data"/node[0-9] "$data/cluster.id" "$data/log4j2.properties"; fi
