#!/usr/bin/env bash
# Unpacks Kubernetes, Helm, etcd, CoreDNS, containerd, runc, the CNI plugins, iptables and a base system for images into
# a cache folder, unless they are there already. It needs Debian 12 and micromamba.
set -euo pipefail
tools=${XDG_CACHE_HOME:-$HOME/.cache}/ottla/kubernetes
wanted=$(cksum <"$0")
[ "$(cat "$tools/installed.txt" 2>/dev/null)" != "$wanted" ] || exit 0
rm -rf "$tools"; mkdir -p "$tools/bin"; cd "$tools"

unpack() { # unpack FOLDER PACKAGE...
  apt-get -qq download "${@:2}" || { apt-get -qq update && apt-get -qq download "${@:2}"; }
  for deb in *.deb; do dpkg-deb -x "$deb" "$1"; rm "$deb"; done
}

unpack debian containerd runc containernetworking-plugins \
  iptables libip4tc2 libip6tc2 libxtables12 libnetfilter-conntrack3 libnfnetlink0
usr=$tools/debian/usr; lib=$(dirname "$usr"/lib/*/xtables)
ln -s "$usr"/bin/{containerd*,ctr} "$usr/sbin/runc" bin/
for name in ip{,6}tables{,-save,-restore}; do
  printf '#!/bin/sh\nLD_LIBRARY_PATH=%q XTABLES_LIBDIR=%q exec %q %s "$@"\n' \
    "$lib" "$lib/xtables" "$usr/sbin/xtables-legacy-multi" "$name" >"bin/$name"
  chmod +x "bin/$name"
done

unpack base libc6 libgcc-s1 libstdc++6 dash busybox
rm -r base/usr/share base/usr/lib/*/gconv
mkdir -p base/usr/bin
for name in cat env ls sleep tr; do ln -s /bin/busybox "base/usr/bin/$name"; done

micromamba create -q -y -p "$tools/conda" -c conda-forge kubernetes-{server,node,client}=1.34.3 kubernetes-helm=4.2.0 \
  etcd=3.4.16 coredns=1.8.4
echo "$wanted" >installed.txt
