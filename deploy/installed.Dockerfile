# One Ottla node, built from the installed package instead of a clone. See docs/tutorial.md.
#
#   docker build -t ottla -f node_modules/ottla/deploy/installed.Dockerfile node_modules/ottla
#
# Unlike the image of deploy/Dockerfile, it has no drivers other than S3's, and none of the tools and folders that
# Compose files written for Kafka's images expect.
ARG BASE_IMAGE=node:24-bookworm-slim
FROM ${BASE_IMAGE}
WORKDIR /opt/ottla
COPY . .
# The project's own node_modules may hold native code for another platform.
RUN npm pkg delete devDependencies scripts peerDependencies peerDependenciesMeta \
 && npm install --ignore-scripts --no-audit --no-fund @aws-sdk/client-s3@3 \
 && ln -s /opt/ottla/bin/ottla.mjs /usr/local/bin/ottla \
 && mkdir /var/lib/ottla /var/lib/ottla-remote && chown 1000:1000 /var/lib/ottla /var/lib/ottla-remote
ENV NODE_ENV=production
USER 1000:1000
VOLUME ["/var/lib/ottla"]
EXPOSE 9092 9093 8080
HEALTHCHECK --interval=5s --timeout=3s --start-period=60s --retries=3 \
  CMD ["node", "/opt/ottla/deploy/healthcheck.mjs"]
ENTRYPOINT ["node", "/opt/ottla/bin/ottla.mjs"]
CMD ["container"]
