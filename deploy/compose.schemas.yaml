# Adds the schema registry to the cluster in compose.yaml:
#
#   docker compose -f deploy/compose.yaml -f deploy/compose.schemas.yaml up -d --build
#
# It is at 127.0.0.1:8181, 8182 and 8183 on the host, and at ottla-1:8181, ottla-2:8182 and ottla-3:8183 on the
# network. A node's port is the same on both sides, so that the address it advertises is right for both.
# See docs/operate/schema-registry.md.
services:
  ottla-1:
    environment:
      KAFKA_OTTLA_SCHEMAS_LISTENER: ":${OTTLA_SCHEMAS_1:-8181}"
    ports:
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_SCHEMAS_1:-8181}:${OTTLA_SCHEMAS_1:-8181}
  ottla-2:
    environment:
      KAFKA_OTTLA_SCHEMAS_LISTENER: ":${OTTLA_SCHEMAS_2:-8182}"
    ports:
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_SCHEMAS_2:-8182}:${OTTLA_SCHEMAS_2:-8182}
  ottla-3:
    environment:
      KAFKA_OTTLA_SCHEMAS_LISTENER: ":${OTTLA_SCHEMAS_3:-8183}"
    ports:
      - ${OTTLA_HOST:-127.0.0.1}:${OTTLA_SCHEMAS_3:-8183}:${OTTLA_SCHEMAS_3:-8183}
