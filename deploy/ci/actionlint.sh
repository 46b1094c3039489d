#!/usr/bin/env bash
# Installs actionlint, and the ShellCheck that it calls, unless they are in the cache. Prints their folder.
set -euo pipefail
. "$(dirname "$0")/../../test/conformance/install-once.sh"
wanted=(actionlint=1.7.12 shellcheck=0.11.0)

fill() {
  needs micromamba actionlint
  rmdir "$1"
  timeout 300 micromamba create -q -y -p "$1" -c conda-forge "${wanted[@]}"
}
install_once actionlint fill <(echo "${wanted[@]}")
echo "$installed/bin"
