#!/usr/bin/env bash
# Installs Docker Compose for the tests: Debian's 1.29, unless the docker plugin is already available.
set -uo pipefail
docker compose version >/dev/null 2>&1 && exit 0
command -v docker-compose >/dev/null && exit 0
[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || exit 1
log=$(mktemp) || exit 1
trap 'rm -f "$log"' EXIT
quiet=(-qq -o DPkg::Lock::Timeout=120)
install() {
  DEBIAN_FRONTEND=noninteractive apt-get "${quiet[@]}" install -y --no-install-recommends docker-compose
}
{ install || { apt-get "${quiet[@]}" update && install; }; } >"$log" 2>&1 </dev/null
