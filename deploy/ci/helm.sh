#!/usr/bin/env bash
# Builds Helm and a strict manifest checker into a cache folder, unless they are already there, and prints that folder.
# Both are Go modules, so Go 1.21 or newer must be on the PATH or in /usr/local/go (it downloads the toolchain it
# needs). The first build takes three minutes on two cores and times out after fifteen.
set -euo pipefail
helm_version=v3.22.0
here=$(cd "$(dirname "$0")" && pwd)
tools=${OTTLA_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/ottla/tools}
wanted="helm $helm_version $(cat "$here"/kubernetes-check/* | cksum)"
if [ "$(cat "$tools/installed.txt" 2>/dev/null)" = "$wanted" ]; then
  echo "$tools"
  exit 0
fi
export PATH=$PATH:/usr/local/go/bin
if ! command -v go >/dev/null 2>&1; then
  echo "building Helm requires Go, on the PATH or in /usr/local/go/bin" >&2
  exit 1
fi
mkdir -p "$tools"
rm -f "$tools/installed.txt"
export GOBIN=$tools CGO_ENABLED=0 GOFLAGS=
timeout 900 go install "helm.sh/helm/v3/cmd/helm@$helm_version" >&2
cd "$here/kubernetes-check"
timeout 900 go build -mod=readonly -o "$tools/kubernetes-check" . >&2
echo "$wanted" >"$tools/installed.txt"
echo "$tools"
