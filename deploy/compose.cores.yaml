# Runs several brokers in the node of compose.single.yaml, to use more than one core. See docs/operate/cores.md.
#
#   OTTLA_BROKERS=4 docker compose -f deploy/compose.single.yaml -f deploy/compose.cores.yaml up -d --build
#
# Leave OTTLA_PORT at its default, because the published ports below follow from it.
services:
  ottla:
    environment:
      # A number up to 16, or auto for one broker per core.
      KAFKA_OTTLA_BROKERS_PER_NODE: ${OTTLA_BROKERS:-auto}
    # The client ports of the extra brokers. A range would also publish the ports for other nodes.
    ports:
      - ${OTTLA_HOST:-127.0.0.1}:9102:9102
      - ${OTTLA_HOST:-127.0.0.1}:9112:9112
      - ${OTTLA_HOST:-127.0.0.1}:9122:9122
      - ${OTTLA_HOST:-127.0.0.1}:9132:9132
      - ${OTTLA_HOST:-127.0.0.1}:9142:9142
      - ${OTTLA_HOST:-127.0.0.1}:9152:9152
      - ${OTTLA_HOST:-127.0.0.1}:9162:9162
      - ${OTTLA_HOST:-127.0.0.1}:9172:9172
      - ${OTTLA_HOST:-127.0.0.1}:9182:9182
      - ${OTTLA_HOST:-127.0.0.1}:9192:9192
      - ${OTTLA_HOST:-127.0.0.1}:9202:9202
      - ${OTTLA_HOST:-127.0.0.1}:9212:9212
      - ${OTTLA_HOST:-127.0.0.1}:9222:9222
      - ${OTTLA_HOST:-127.0.0.1}:9232:9232
      - ${OTTLA_HOST:-127.0.0.1}:9242:9242
