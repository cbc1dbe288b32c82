# From the root of a clone: docker build -f deploy/docker/Dockerfile -t kvorum .
ARG BASE=node:26-bookworm-slim

FROM ${BASE} AS build
WORKDIR /build
COPY . .
RUN npm ci --ignore-scripts && npm run build
# The image has the optional provider of S3 credentials, in the version of the lock file.
RUN aws=@aws-sdk/credential-provider-node && npm pkg delete devDependencies.$aws peerDependencies.$aws peerDependenciesMeta.$aws && npm pkg set "dependencies.$aws=*" && npm install --package-lock-only --ignore-scripts
RUN rm -rf node_modules && npm ci --ignore-scripts --omit=dev --workspaces=false && chmod +x dist/cli/main.js

FROM ${BASE}
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
RUN useradd --uid 10001 --user-group kvorum && install -d -o kvorum -g kvorum -m 700 /var/lib/kvorum
COPY --from=build /build/node_modules /opt/kvorum/node_modules
COPY --from=build /build/dist /opt/kvorum/dist
COPY package.json LICENSE deploy/docker/health.mjs /opt/kvorum/
RUN ln -s /opt/kvorum/dist/cli/main.js /usr/local/bin/kvorum

# A number, so that Kubernetes can tell that it is not root.
USER 10001:10001
ENV KVORUM_DATA_DIR=/var/lib/kvorum KVORUM_HOST=0.0.0.0
VOLUME /var/lib/kvorum
EXPOSE 7410 7411 7412
HEALTHCHECK --interval=10s --timeout=10s --start-period=1h CMD ["node", "/opt/kvorum/health.mjs"]
STOPSIGNAL SIGTERM
# A node that is stuck in a request kills itself, which process 1 cannot do.
ENTRYPOINT ["tini", "--", "kvorum"]
CMD ["serve"]
