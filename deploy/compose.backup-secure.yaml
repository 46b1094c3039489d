# Lets the backup of compose.backup.yaml reach the nodes of compose.secure.yaml. Name this file after both.
services:
  backup:
    environment:
      # It logs in as the admin, so that it can also restore.
      OTTLA_COMMAND_CONFIG: /mnt/shared/config/client.properties
    volumes:
      - type: bind
        source: ${OTTLA_SECRETS:-./secrets}/node
        target: /mnt/shared/config
        read_only: true
