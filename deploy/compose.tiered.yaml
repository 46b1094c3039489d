# Adds tiered storage to the cluster in compose.yaml, in a volume that the nodes share or the bucket in OTTLA_REMOTE_URL:
#
#   docker compose -f deploy/compose.yaml -f deploy/compose.tiered.yaml up -d --build
#
# The store has the only copy of old records, so name this file in every later `up`. docs/operate/deploy.md lists the
# variables, and docs/operate/tiered-storage.md explains how to tier a topic.
x-tiered: &tiered
  environment:
    KAFKA_OTTLA_REMOTE_URL: ${OTTLA_REMOTE_URL:-/var/lib/ottla-remote}
    # Without a value, a variable is passed on only if it is set.
    AWS_ACCESS_KEY_ID:
    AWS_SECRET_ACCESS_KEY:
    AWS_SESSION_TOKEN:
    AWS_REGION:
    AWS_ENDPOINT_URL:
  volumes: ["${OTTLA_REMOTE_FOLDER:-remote}:/var/lib/ottla-remote"]

services:
  ottla-1: *tiered
  ottla-2: *tiered
  ottla-3: *tiered

volumes:
  remote:
