#!/usr/bin/env bash
# Builds Ottla's image without pulling a public one: a Debian base from debootstrap, the binary from the npm package
# `node`, and the unchanged deploy/Dockerfile on top.
#
#   deploy/ci/image.sh [TAG]     default ottla:ci
#
# Prints the variables that the container tests and deploy/*.yaml read, one per line: OTTLA_IMAGE and OTTLA_BASE_IMAGE,
# plus OTTLA_PACKAGE and OTTLA_BUILD_CONTEXT if the package had to be built outside the image. The Debian base is cached
# as a tarball in ${OTTLA_CI_CACHE:-~/.cache/ottla-ci}; delete it to get a newer one. Requires node_modules (npm ci),
# and root for debootstrap. On failure, prints one line to stderr and exits with 1.
set -uo pipefail
cd "$(dirname "$0")/../.."

die() { echo "$*" >&2; exit 1; }

tag=${1:-ottla:ci}
base=ottla-ci-base:bookworm
cache=${OTTLA_CI_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/ottla-ci}
rootfs=$cache/bookworm-minbase-$(dpkg --print-architecture 2>/dev/null || uname -m).tar.gz
work=$(mktemp -d) || die "cannot create a temporary folder"
trap 'rm -rf "$work"' EXIT
log=$work/log

make_rootfs() {
  [ -s "$rootfs" ] && return 0
  [ "$(id -u)" = 0 ] || die "the base image is made by debootstrap, which needs root"
  if ! command -v debootstrap >/dev/null; then
    DEBIAN_FRONTEND=noninteractive timeout 180 apt-get -qq -o DPkg::Lock::Timeout=120 install -y \
      --no-install-recommends debootstrap >"$log" 2>&1 </dev/null ||
      die "debootstrap could not be installed: $(tail -n 1 "$log")"
  fi
  timeout 300 debootstrap --variant=minbase bookworm "$work/root" >"$log" 2>&1 ||
    die "debootstrap failed: $(tail -n 1 "$log")"
  # Remove what containers do not need, which is a third of the size.
  rm -rf "$work/root"/var/cache/apt/* "$work/root"/var/lib/apt/lists/* \
    "$work/root"/usr/share/{doc,info,locale,man}/*
  mkdir -p "$cache" && tar -C "$work/root" -czf "$rootfs.$$" . && mv "$rootfs.$$" "$rootfs" ||
    die "the base system cannot be kept in $cache"
  rm -rf "$work/root"
}

# Debian, Node, npm, and this machine's CA certificates, because its npm registry may use a private CA.
make_base() {
  local node=node_modules/node/bin/node npm
  [ -x "$node" ] || die "$node is missing; run npm ci first"
  npm=$(dirname "$(dirname "$(readlink -f "$(command -v npm)")")")
  make_rootfs
  # Reuse the same image, so that layers built on it stay cached.
  docker image inspect ottla-ci-debian:bookworm >/dev/null 2>&1 ||
    timeout 120 docker import "$rootfs" ottla-ci-debian:bookworm >"$log" 2>&1 ||
    die "docker import of $rootfs failed: $(tail -n 1 "$log")"
  mkdir -p "$work/base" && cp "$node" "$work/base/node" && cp -r "$npm" "$work/base/npm"
  cat /etc/ssl/certs/ca-certificates.crt >"$work/base/ca.crt" 2>/dev/null || : >"$work/base/ca.crt"
  cat >"$work/base/Dockerfile" <<'BASE'
FROM ottla-ci-debian:bookworm
COPY node /usr/local/bin/node
COPY npm /usr/local/lib/node_modules/npm
COPY ca.crt /usr/local/share/ca.crt
ENV NODE_EXTRA_CA_CERTS=/usr/local/share/ca.crt
RUN ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm
BASE
  timeout 120 docker build -q -t "$base" "$work/base" >"$log" 2>&1 ||
    die "the base image could not be built: $(tail -n 1 "$log")"
}

from_source() {
  timeout 420 docker build -f deploy/Dockerfile --build-arg "BASE_IMAGE=$base" -t "$tag" . >"$log" 2>&1
}

# If containers cannot reach a registry, build the package and install its dependencies outside.
from_package() {
  # One folder per clone, because another clone may be building at the same time.
  local context=$cache/package-$(pwd | cksum | cut -d ' ' -f 1)
  rm -rf "$context" && mkdir -p "$context" || die "$context cannot be created"
  { timeout 120 npm run --silent build && cp -r bin data dist deploy package.json package-lock.json "$context/" &&
    (cd "$context" &&
      timeout 180 "$OLDPWD/node_modules/node/bin/node" "$OLDPWD/scripts/install-for-image.ts" \
        $(sed -n 's/^ARG CONNECTORS="\(.*\)"$/\1/p' deploy/Dockerfile)); } >"$log" 2>&1 ||
    die "the package could not be built: $(tail -n 1 "$log")"
  timeout 120 docker build -f deploy/Dockerfile --build-arg PACKAGE=context --build-arg "BASE_IMAGE=$base" -t "$tag" \
    "$context" >"$log" 2>&1 || die "the image could not be built: $(tail -n 1 "$log")"
  echo "OTTLA_PACKAGE=context"
  echo "OTTLA_BUILD_CONTEXT=$context"
}

timeout 10 docker version >/dev/null 2>&1 || die "no Docker daemon answers"
make_base
if ! from_source; then
  echo "the image could not be built from the sources, so the package is built first: $(tail -n 1 "$log")" >&2
  from_package
fi
echo "OTTLA_BASE_IMAGE=$base"
echo "OTTLA_IMAGE=$tag"
