# Secures the cluster in compose.yaml with TLS, logins and ACLs:
#
#   npx ottla security init deploy/secrets
#   docker compose -f deploy/compose.yaml -f deploy/compose.secure.yaml up -d --build
#
# The nodes read their certificate and security settings from the mounted folder. See docs/operate/security/deploy.md.
x-secured: &secured
  environment:
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INSIDE:SASL_SSL,OUTSIDE:SASL_SSL,CONTROLLER:SSL
    # The command line in the containers logs in as the admin.
    OTTLA_COMMAND_CONFIG: /mnt/shared/config/client.properties
  volumes:
    # In this form, a missing folder is an error. The short form would create it, owned by root.
    - type: bind
      source: ${OTTLA_SECRETS:-./secrets}/node
      target: /mnt/shared/config
      read_only: true

services:
  ottla-1: *secured
  ottla-2: *secured
  ottla-3: *secured
  # Only with --profile console. It logs in as the admin.
  console:
    <<: *secured
    environment:
      OTTLA_COMMAND_CONFIG: /mnt/shared/config/client.properties
    command:
      - console
      - --listen=0.0.0.0:9095
      - --http=ottla-1:8080,ottla-2:8080,ottla-3:8080
      - --http-ca=/mnt/shared/config/ca.pem
      - --http-token-file=/mnt/shared/config/metrics.token
