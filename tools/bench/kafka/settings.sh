# Sourced by the other scripts, which run Apache Kafka on this machine for `ottla bench --kafka`.
# docs/operate/compare-with-kafka.md describes the scripts and their environment variables.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
version=$(sed -n 's|.*<kafka.version>\(.*\)</kafka.version>.*|\1|p' "$here/pom.xml")
cache=${XDG_CACHE_HOME:-$HOME/.cache}/ottla
libs=${KAFKA_ANCHOR_HOME:-$cache/kafka-$version}/libs
data=${KAFKA_ANCHOR_DATA:-$cache/kafka-data}

die() {
  echo "$*" >&2
  exit 1
}
