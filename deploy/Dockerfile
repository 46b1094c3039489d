# One node of an Ottla cluster: broker, controller, or both; configured by environment as Apache Kafka's image
# is. docs/operate/deploy.md tells how; deploy/compose.yaml is a cluster of three.
#
#   docker build -f deploy/Dockerfile -t ottla .
#
# The base needs node 24 or newer, npm for the build, and a shell: any Debian or Alpine with them will do.
#   --build-arg BASE_IMAGE=registry.example.com/node:24-bookworm-slim
#
# Where the build reaches no npm registry, make the package outside of it and put it into the build context:
# bin, data, deploy, dist, package.json, package-lock.json, and node_modules with the production dependencies
# (deploy/ci/image.sh does it).
#   --build-arg PACKAGE=context
ARG BASE_IMAGE=node:24-bookworm-slim

# ---- The package ----
FROM ${BASE_IMAGE} AS package
ARG PACKAGE=source
WORKDIR /build
COPY package.json package-lock.json ./
RUN [ "$PACKAGE" = context ] || npm ci --ignore-scripts --no-audit --no-fund
COPY . .
# For the connectors of databases and S3.
ARG CONNECTORS="pg@8 mysql2@3 @aws-sdk/client-s3@3 hyparquet-writer@0.17"
RUN [ "$PACKAGE" = context ] || { npm run build && npm pkg delete devDependencies \
 && npm install --no-save --ignore-scripts --no-audit --no-fund $CONNECTORS; }
# Types, maps and other machines' binaries are a third of it.
RUN find dist node_modules -type f \( -name '*.map' -o -name '*.d.ts' -o -name '*.d.mts' -o -name '*.d.cts' \
      -o -name '*.md' \) -delete \
 && find node_modules -path '*/prebuilds/*' -type d ! -name "linux-$(node -p process.arch)*" -prune \
      -exec rm -r {} + \
 && rm -rf dist/lib/testing.js dist/lib/testcontainers.js

# ---- The image ----
FROM ${BASE_IMAGE} AS ottla
ARG VERSION=0.1.0
LABEL org.opencontainers.image.title="Ottla" \
      org.opencontainers.image.description="Kafka for TypeScript: one node of a cluster" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}"
# After the first: where configurations made for Kafka's images keep data and settings. A volume that is mounted there
# belongs to whom the folder does.
RUN mkdir -p /var/lib/ottla /var/lib/kafka/data /tmp/kraft-combined-logs /tmp/kafka-logs /bitnami/kafka \
      /mnt/shared/config /opt/ottla \
 && chown -R 1000:1000 /var/lib/ottla /var/lib/kafka /tmp/kraft-combined-logs /tmp/kafka-logs /bitnami /mnt/shared \
 && ln -s /opt/ottla/bin/ottla.mjs /usr/local/bin/ottla
# Health checks and scripts of compose files call Kafka's tools where its images have them.
RUN mkdir -p /opt/kafka/bin /opt/bitnami/kafka \
 && ln -s /opt/kafka/bin /opt/bitnami/kafka/bin \
 && for tool in kafka-topics kafka-broker-api-versions kafka-configs kafka-console-consumer kafka-console-producer \
      kafka-consumer-groups; do \
      ln -s /opt/ottla/deploy/kafka-tools.mjs "/opt/kafka/bin/$tool" && ln -s "$tool" "/opt/kafka/bin/$tool.sh"; \
    done
ENV NODE_ENV=production PATH=$PATH:/opt/kafka/bin
WORKDIR /opt/ottla
# By number, so that an orchestrator can see that it is not root.
USER 1000:1000
VOLUME ["/var/lib/ottla"]
# Kafka clients, other nodes (gRPC), and HTTP: /livez, /readyz, /healthz, /metrics, /timeline.
EXPOSE 9092 9093 8080
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=60s --retries=3 \
  CMD ["node", "/opt/ottla/deploy/healthcheck.mjs"]
# No shell between: node is the first process, and takes the signals.
ENTRYPOINT ["node", "/opt/ottla/bin/ottla.mjs"]
CMD ["container"]
COPY --from=package /build/package.json ./
COPY --from=package /build/bin bin
COPY --from=package /build/data data
COPY --from=package /build/deploy/healthcheck.mjs /build/deploy/kafka-tools.mjs deploy/
COPY --from=package /build/node_modules node_modules
COPY --from=package /build/dist dist
