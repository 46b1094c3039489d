#!/usr/bin/env bash
# Installs a server that Debian does not package, unless it is already in the cache, and prints its folder.
#
#   test/connect/servers/install.sh mysql|postgres-18|seaweedfs|opensearch|hdfs
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../../conformance/install-once.sh"

mysql=mysql-server=9.6
postgres=postgresql-18
seaweedfs=seaweedfs=4.18
opensearch=org.opensearch.distribution.integ-test-zip:opensearch:2.19.1:zip

from_conda() {
  needs micromamba "$package"
  rmdir "$1"
  timeout 540 micromamba create -q -y -p "$1" -c conda-forge "$package"
}

fill_opensearch() {
  needs mvn OpenSearch
  needs unzip OpenSearch
  (cd "$1" && timeout 540 mvn -q -B dependency:copy -Dartifact="$opensearch" -DoutputDirectory="$1")
  unzip -q "$1"/*.zip -d "$1"
  rm "$1"/*.zip
  mv "$1"/opensearch-* "$1/opensearch"
}

fill_hdfs() {
  needs mvn Hadoop
  needs javac Hadoop
  cp "$here/hdfs/pom.xml" "$1"
  timeout 540 mvn -q -B -f "$1/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$1/jars"
  # Hadoop's web servers do not start without these folders on the class path.
  mkdir -p "$1"/classes/webapps/{hdfs,datanode,static}
  javac --release 17 -proc:none -cp "$1/jars/*" -d "$1/classes" "$here/hdfs/SingleNode.java"
}

# PostgreSQL cannot be moved after its installation, and runs as a user who may not enter root's cache.
install_postgres() {
  installed=/var/tmp/ottla-ci-$(id -u)/$postgres
  (umask 022 && mkdir -p "${installed%/*}")
  [ -O "${installed%/*}" ] || { echo "${installed%/*} belongs to another user" >&2 && exit 1; }
  exec 9>"$installed.lock"
  flock -w 600 9
  [ -e "$installed/complete" ] && return
  rm -rf "$installed" && mkdir "$installed"
  package=${postgres/-/=} from_conda "$installed" >&2
  touch "$installed/complete"
}

case ${1:-} in
  postgres-18) install_postgres ;;
  mysql | seaweedfs) package=${!1} && install_once "$1" from_conda <(echo "$package") ;;
  opensearch) install_once opensearch fill_opensearch <(echo "$opensearch") ;;
  hdfs) install_once hdfs fill_hdfs "$here"/hdfs/{pom.xml,SingleNode.java} ;;
  *) echo "usage: install.sh mysql|postgres-18|seaweedfs|opensearch|hdfs" >&2 && exit 1 ;;
esac
echo "$installed"
