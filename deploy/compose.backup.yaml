# Adds a continuous backup of the cluster in compose.yaml, to ~/ottla-backup or to the bucket in OTTLA_BACKUP_URL:
#
#   docker compose -f deploy/compose.yaml -f deploy/compose.backup.yaml up -d --build
#   docker compose -f deploy/compose.yaml -f deploy/compose.backup.yaml run --rm backup restore /backup orders
#
# docs/operate/deploy.md lists the variables, and docs/operate/backup.md explains how to restore.

# `down -v` would delete a volume, and `npm ci` or `git clean` a folder beside this file.
x-folder: &folder ${OTTLA_BACKUP_FOLDER:-~/ottla-backup}:/backup

services:
  backup:
    image: ${OTTLA_IMAGE:-ottla:latest}
    entrypoint: [ottla, backup]
    command:
      - run
      - ${OTTLA_BACKUP_URL:-/backup}
      - --every=${OTTLA_BACKUP_EVERY:-5m}
      - --keep=${OTTLA_BACKUP_KEEP:-7d}
      - --metrics=:8080
    depends_on:
      backup-folder: { condition: service_completed_successfully }
    stop_grace_period: 30s
    restart: unless-stopped
    logging:
      driver: json-file
      options: { max-size: "10m", max-file: "3" }
    environment:
      KAFKA_BOOTSTRAP: ottla-1:19092,ottla-2:19092,ottla-3:19092
      # Without a value, a variable is passed on only if it is set.
      AWS_ACCESS_KEY_ID:
      AWS_SECRET_ACCESS_KEY:
      AWS_SESSION_TOKEN:
      AWS_REGION:
      AWS_ENDPOINT_URL:
    networks:
      # Prometheus looks for this name. Plain `backup` might also be a machine in your network.
      default: { aliases: [ottla-backup] }
    volumes: [*folder]

  # Docker creates a missing folder for root. One that has files keeps its owner.
  backup-folder:
    image: ${OTTLA_IMAGE:-ottla:latest}
    user: "0"
    entrypoint: [find, /backup, -maxdepth, "0", -empty, -exec, chown, "1000:1000", "{}", ";"]
    network_mode: none
    volumes: [*folder]
