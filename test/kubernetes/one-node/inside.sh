#!/usr/bin/env bash
# Runs a command in the cluster's namespaces, with kubectl and helm set up: inside.sh kubectl get pods
set -euo pipefail
pid=$(cat "${KUBE_STATE:?}/pid")
exec nsenter --target "$pid" --net --mount --pid --uts --wdns="$PWD" env -i HOME="$KUBE_STATE" \
  KUBECONFIG="$KUBE_STATE/kubeconfig" PATH="${KUBE_TOOLS:?}/bin:$KUBE_TOOLS/conda/bin:/usr/sbin:/usr/bin:/sbin:/bin" "$@"
