#!/usr/bin/env bash
# Runs a one-node Kubernetes in network, mount, PID, IPC, UTS and cgroup namespaces of its own, with no route out. It
# prints "ready", runs until its standard input is closed, and then removes everything, including the folder KUBE_STATE,
# which it creates. It needs root, cgroup v1, and the folder of install.sh in KUBE_TOOLS.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
mkdir -m 700 "${KUBE_STATE:?}"; mkdir "$KUBE_STATE/log"
cgroups=(); first=

# When the first process ends, the kernel removes the others, and their mounts, links and firewall rules.
clean_up() {
  set +e
  [ -z "$first" ] || kill -9 "$first"
  wait
  for own in "${cgroups[@]}"; do
    for _ in $(seq 50); do find "$own" -depth -type d -exec rmdir {} + 2>/dev/null && break; sleep 0.2; done
  done
  rm -rf --one-file-system "$KUBE_STATE"
}
trap clean_up EXIT

# The new cgroups lie below the caller's, so that the caller's limits still apply.
while IFS=: read -r _ kind path; do
  [ -n "$kind" ] || continue
  parent=/sys/fs/cgroup/${kind#name=}${path%/}; own=$parent/ottla-kubernetes-$$
  mkdir "$own"; cgroups+=("$own")
  [ "$kind" != cpuset ] || for file in cpuset.cpus cpuset.mems; do cat "$parent/$file" >"$own/$file"; done
  # By default, the whole cluster would get as much CPU as any single process beside it.
  [ ! -e "$own/cpu.shares" ] || echo 4096 >"$own/cpu.shares"
done </proc/self/cgroup
(
  for own in "${cgroups[@]}"; do echo $BASHPID >"$own/cgroup.procs"; done
  exec env -i KUBE_STATE="$KUBE_STATE" KUBE_TOOLS="${KUBE_TOOLS:?}" \
    PATH="$KUBE_TOOLS/bin:$KUBE_TOOLS/conda/bin:/usr/sbin:/usr/bin:/sbin:/bin" \
    unshare --net --mount --pid --ipc --uts --cgroup --fork --kill-child --mount-proc --propagation private \
    bash "$here/node.sh"
) <&0 &
outer=$!
until first=$(pgrep -P $outer); do kill -0 $outer; sleep 0.1; done
echo "$first" >"$KUBE_STATE/pid"
wait $outer || { first=; tail -n 5 "$KUBE_STATE"/log/* >&2; exit 1; }
first=
