#!/usr/bin/env bash
# Starts and stops a Docker daemon for the tests on a bare Debian machine.
#
#   deploy/ci/daemon.sh start FOLDER [PID]   uses a running daemon, or starts one with all its state in
#                                            FOLDER. Prints the DOCKER_HOST to use, alone on a line (empty: the
#                                            default one).
#   deploy/ci/daemon.sh stop FOLDER [PID]    stops the daemon that `start` launched, and removes its
#                                            folder, bridge and firewall rules.
#
# Two daemons on one machine overwrite each other's firewall rules, so callers that name the same folder share one. PID
# identifies the caller; the daemon stops when its last user is done.
#
# Every step has a timeout. On failure, the script prints one line to stderr and exits with 1.
set -uo pipefail

die() { echo "$*" >&2; exit 1; }

usage() { die "usage: deploy/ci/daemon.sh start|stop FOLDER [PID]"; }

answers() { timeout 10 docker "$@" version --format '{{.Server.Version}}' >/dev/null 2>&1; }

# Debian packages: the daemon, the tools it calls, and those that build the base image.
install_packages() {
  local missing=()
  command -v dockerd >/dev/null || missing+=(docker.io)
  command -v docker >/dev/null || missing+=(docker.io)
  command -v iptables >/dev/null || missing+=(iptables)
  command -v ip >/dev/null || missing+=(iproute2)
  [ ${#missing[@]} = 0 ] && return 0
  [ "$(id -u)" = 0 ] || die "no Docker daemon answers, and installing ${missing[*]} needs root"
  command -v apt-get >/dev/null || die "no Docker daemon answers, and ${missing[*]} cannot be installed: no apt-get"
  local quiet=(-qq -o DPkg::Lock::Timeout=120)
  # Keep the package from starting its own service: the test daemon is started below.
  { timeout 180 apt-get "${quiet[@]}" update &&
    DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 timeout 300 apt-get "${quiet[@]}" install -y \
      --no-install-recommends "${missing[@]}"; } >"$folder/apt.log" 2>&1 </dev/null ||
    die "${missing[*]} could not be installed: $(tail -n 1 "$folder/apt.log")"
}

start() {
  if answers; then echo; return 0; fi
  mkdir -p "$folder" || die "cannot create $folder"
  if [ -S "$folder/docker.sock" ] && answers -H "unix://$folder/docker.sock"; then
    mkdir -p "$folder/users" && : >"$folder/users/$user"
    echo "unix://$folder/docker.sock"
    return 0
  fi
  install_packages
  # The installation may have started a daemon anyway.
  if answers; then echo; return 0; fi
  [ "$(id -u)" = 0 ] || die "no Docker daemon answers, and starting one needs root"
  [ ${#folder} -lt 80 ] || die "$folder is too long for a socket path"
  ip link show docker0 >/dev/null 2>&1 || : >"$folder/made-bridge"
  cat /proc/sys/net/ipv4/ip_forward >"$folder/ip-forward"
  iptables -S FORWARD 2>/dev/null | head -n 1 >"$folder/forward-policy"
  nohup dockerd --data-root "$folder/data" --exec-root "$folder/exec" --pidfile "$folder/dockerd.pid" \
    --host "unix://$folder/docker.sock" --group "$(id -gn)" >"$folder/dockerd.log" 2>&1 </dev/null 9>&- &
  local pid=$! tries
  for tries in $(seq 150); do
    answers -H "unix://$folder/docker.sock" && break
    kill -0 "$pid" 2>/dev/null || break
    sleep 0.2
  done
  if ! answers -H "unix://$folder/docker.sock"; then
    local why
    why=$(grep -E 'level=(error|fatal)|^failed' "$folder/dockerd.log" | tail -n 1 | tail -c 300)
    clean
    die "dockerd does not answer after $((tries / 5)) s: ${why:-no error in its log}"
  fi
  mkdir -p "$folder/users" && : >"$folder/users/$user"
  echo "unix://$folder/docker.sock"
}

stop() {
  local other
  [ -d "$folder" ] || return 0
  rm -f "$folder/users/$user"
  for other in "$folder"/users/*; do
    [ -e "$other" ] || continue
    # Ignore users that exited without calling stop.
    kill -0 "$(basename "$other")" 2>/dev/null && return 0
  done
  clean
}

clean() {
  [ -f "$folder/dockerd.log" ] || { rm -rf "$folder"; return 0; }
  local pid
  if pid=$(cat "$folder/dockerd.pid" 2>/dev/null) && grep -qaF "$folder" "/proc/$pid/cmdline" 2>/dev/null; then
    # Leftover containers would keep mounts and processes alive.
    timeout 60 docker -H "unix://$folder/docker.sock" ps -aq 2>/dev/null |
      xargs -r timeout 60 docker -H "unix://$folder/docker.sock" rm -fv >/dev/null 2>&1
    timeout 30 docker -H "unix://$folder/docker.sock" network prune -f >/dev/null 2>&1
    kill "$pid" 2>/dev/null
    for _ in $(seq 100); do kill -0 "$pid" 2>/dev/null || break; sleep 0.2; done
    kill -9 "$pid" 2>/dev/null
  fi
  # The daemon stops its containerd, unless it was killed.
  if pid=$(cat "$folder/exec/containerd/containerd.pid" 2>/dev/null) &&
    grep -qaF "$folder" "/proc/$pid/cmdline" 2>/dev/null; then kill -9 "$pid" 2>/dev/null; fi
  awk -v under="$folder/" 'index($2, under) == 1 { print $2 }' /proc/mounts | tac | xargs -r -n 1 umount -l
  # Another daemon on this machine still needs both.
  if [ -f "$folder/made-bridge" ] && ! pgrep -x dockerd >/dev/null; then
    ip link delete docker0 2>/dev/null
    clear_rules
    # One line in iptables syntax, such as: -P FORWARD ACCEPT
    read -r -a policy <"$folder/forward-policy" && iptables "${policy[@]}"
    cat "$folder/ip-forward" >/proc/sys/net/ipv4/ip_forward 2>/dev/null
  fi
  rm -rf "$folder"
}

# Docker was not running here before, so all Docker rules belong to this daemon.
clear_rules() {
  local save
  for save in iptables ip6tables; do
    command -v $save-save >/dev/null || continue
    if $save-save 2>/dev/null | grep -q DOCKER; then
      $save-save 2>/dev/null | grep -vE 'DOCKER|docker0|br-[0-9a-f]{12}' | $save-restore 2>/dev/null
    fi
  done
}

[ $# = 2 ] || [ $# = 3 ] || usage
folder=$2
user=${3:-$PPID}
case $folder in /*) ;; *) folder=$PWD/$folder ;; esac
mkdir -p "$(dirname "$folder")" || die "cannot create $(dirname "$folder")"
exec 9>"$folder.lock" && flock -w 120 9 || die "$folder.lock is held by another process for 120 s"
case $1 in start) start ;; stop) stop ;; *) usage ;; esac
