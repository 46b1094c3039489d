#!/usr/bin/env bash
# Imports an image into the running cluster, without Docker and without pulling one. It has the layout, the user and the
# entry point of deploy/installed.Dockerfile.
#
#   image.sh TAG PACKED_OTTLA.tgz NODE_BINARY
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d -p "${KUBE_STATE:?}"); trap 'rm -rf --one-file-system "$work"' EXIT; cd "$work"

import() { # import TAG CONFIG
  tar -C root -cf layer.tar .
  printf '{"architecture":"%s","os":"linux","config":%s,"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
    "$(dpkg --print-architecture)" "$2" "$(sha256sum layer.tar | cut -c1-64)" >config.json
  printf '[{"Config":"config.json","RepoTags":["%s"],"Layers":["layer.tar"]}]' "$1" >manifest.json
  tar -c manifest.json config.json layer.tar | bash "$here/inside.sh" ctr -n k8s.io images import -
}

cp -a "${KUBE_TOOLS:?}/base" root
# Every pod needs this one for its sandbox.
import localhost/pause:1 '{"Entrypoint":["/usr/bin/sleep","1d"],"User":"65535"}'

mkdir -p root/{opt/ottla,usr/local/bin,var/lib/ottla}; chown 1000:1000 root/var/lib/ottla
echo 'node:x:1000:1000::/home/node:/bin/sh' >root/etc/passwd
cp "$3" root/usr/local/bin/node
ln -s /opt/ottla/bin/ottla.mjs root/usr/local/bin/ottla
tar -xzf "$2" --strip-components 1 -C root/opt/ottla
(cd root/opt/ottla && npm pkg delete devDependencies scripts &&
  npm install --loglevel error --prefer-offline --ignore-scripts --no-audit --no-fund)
import "$1" '{"User":"1000:1000","Env":["PATH=/usr/local/bin:/usr/bin:/bin","NODE_ENV=production"],
  "WorkingDir":"/opt/ottla","Entrypoint":["node","/opt/ottla/bin/ottla.mjs"],"Cmd":["container"]}'
