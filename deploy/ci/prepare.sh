#!/usr/bin/env bash
# Installs missing test prerequisites. Run it as root on Debian.
#
#   deploy/ci/prepare.sh kcat|clients|java|kafka|go|databases|redis|servers|disk-faults|systemd|chromium|helm
#   deploy/ci/prepare.sh kubernetes|prometheus|actionlint|containers [PID]
#   deploy/ci/prepare.sh done [PID]      stops the Docker daemon that `containers` may have started for PID
#
# Prints the environment variables that the tests read, one per line. If a prerequisite cannot be installed, it exits
# with 1 and gives the reason in the last line on stderr.
# Python, a JDK with Maven, Go and micromamba must already be there.
set -uo pipefail
cd "$(dirname "$0")/../.."
user=${2:-$PPID}
cache=${OTTLA_CI_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/ottla-ci}

die() { echo "$*" >&2; exit 1; }

# After a run was interrupted during an installation, apt refuses to work until dpkg has finished that one.
finish_installation() {
  [ "$(id -u)" = 0 ] && [ -n "$(ls -A /var/lib/dpkg/updates 2>/dev/null)" ] || return 0
  DEBIAN_FRONTEND=noninteractive timeout 300 dpkg --configure -a >/dev/null 2>&1 </dev/null
}

packages() { # packages COMMAND:PACKAGE...
  local missing=() wanted log
  for wanted; do command -v "${wanted%%:*}" >/dev/null 2>&1 || missing+=("${wanted##*:}"); done
  [ ${#missing[@]} = 0 ] && return 0
  { [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; } || die "${missing[*]} must be installed manually: this script needs root and apt-get"
  log=$(mktemp)
  local get=(timeout 300 apt-get -qq -o DPkg::Lock::Timeout=120 -o "APT::Install-Recommends=${recommends:-true}")
  DEBIAN_FRONTEND=noninteractive "${get[@]}" install -y "${missing[@]}" >"$log" 2>&1 </dev/null ||
    { "${get[@]}" update && DEBIAN_FRONTEND=noninteractive "${get[@]}" install -y "${missing[@]}"; } >"$log" 2>&1 </dev/null ||
    { tail -n 1 "$log" >&2; rm -f "$log"; die "${missing[*]} could not be installed"; }
  rm -f "$log"
}

containers() {
  local host image compose
  image=ottla:ci-$(pwd | cksum | cut -d ' ' -f 1)
  # Without this, the tests would try to build an image from a base that cannot be pulled.
  echo "OTTLA_IMAGE=$image"
  echo "TESTCONTAINERS_RYUK_DISABLED=true"
  host=$(timeout 600 bash deploy/ci/daemon.sh start "$cache/docker" "$user") || exit 1
  if [ -n "$host" ]; then
    echo "DOCKER_HOST=$host"
    export DOCKER_HOST=$host
  fi
  timeout 300 bash deploy/ci/compose.sh || die "docker-compose could not be installed"
  timeout 900 bash deploy/ci/image.sh "$image" || exit 1
}

[ "${1:-}" = done ] || finish_installation
case ${1:-} in
  kcat) packages kcat:kcat ;;
  clients) bash test/conformance/python/install.sh >/dev/null ;;
  java | go) bash "test/conformance/$1/install.sh" >/dev/null ;;
  kafka) bash tools/bench/kafka/fetch.sh >/dev/null ;;
  databases) packages mariadbd:mariadb-server pg_createcluster:postgresql ;;
  redis) packages redis-server:redis-server ;;
  servers)
    packages unzip:unzip openssl:openssl
    for server in mysql postgres-18 seaweedfs opensearch hdfs; do bash test/connect/servers/install.sh $server >/dev/null || failed=1; done
    [ -z "${failed:-}" ]
    ;;
  disk-faults) packages fiu-run:fiu-utils strace:strace ;;
  systemd) packages systemd-analyze:systemd ;;
  chromium) packages chromium:chromium ;;
  helm) bash deploy/ci/helm.sh ;;
  kubernetes)
    [ -z "${OTTLA_KUBE_CONTEXT:-}" ] || exit 0
    packages ip:iproute2 openssl:openssl pgrep:procps
    timeout 600 bash test/kubernetes/one-node/install.sh >/dev/null
    ;;
  prometheus) recommends=false packages promtool:prometheus ;;
  actionlint) folder=$(bash deploy/ci/actionlint.sh) && echo "PATH=$PATH:$folder" ;;
  containers) containers ;;
  done) bash deploy/ci/daemon.sh stop "$cache/docker" "$user" ;;
  *) die "usage: deploy/ci/prepare.sh kcat|clients|java|kafka|go|databases|redis|servers|disk-faults|systemd|chromium|helm|kubernetes|prometheus|actionlint|containers|done [PID]" ;;
esac
