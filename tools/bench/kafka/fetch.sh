#!/usr/bin/env bash
# Downloads Apache Kafka's jars with Maven unless they are cached, and prints the folder that holds them.
set -euo pipefail
source "$(dirname "$0")/settings.sh"

is_cached() { compgen -G "$libs/kafka_2.13-*.jar" >/dev/null; }

command -v java >/dev/null || die "java is not on the PATH; install JDK 17 or newer to run Apache Kafka"
if ! is_cached; then
  command -v mvn >/dev/null || die "mvn is not on the PATH; install Maven to download Apache Kafka $version"
  echo "downloading Apache Kafka $version to $libs" >&2
  mkdir -p "$(dirname "$libs")"
  # The folder gets its final name last, so an interrupted download is never taken for a complete one.
  partial=$(mktemp -d "$libs.XXXXXX")
  trap 'rm -rf "$partial"' EXIT
  mvn -q -B -f "$here/pom.xml" dependency:copy-dependencies -DincludeScope=runtime \
    -DoutputDirectory="$(realpath "$partial")" >&2 || die "Maven could not download Apache Kafka $version"
  # Another run may have finished the same download in the meantime.
  mv -T "$partial" "$libs" 2>/dev/null || is_cached ||
    die "$libs contains other files but no Kafka broker; remove it, or set KAFKA_ANCHOR_HOME to another folder"
fi
echo "$libs"
