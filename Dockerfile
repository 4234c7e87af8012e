# syntax=docker/dockerfile:1
# One node of Warren: docker build -t warren:2.0.0 .
# Node.js 26 gets security fixes until April 2029. The image has glibc: the key-value store has no build for musl on ARM.
# To pin the base, give it with its digest: --build-arg BASE=node@sha256:DIGEST
ARG BASE=node:26.15.1-bookworm-slim
FROM $BASE AS build
WORKDIR /build
COPY package.json package-lock.json ./
COPY integrations/node integrations/node
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY tsconfig.json tsconfig.build.json vite.config.ts LICENSE ./
COPY bin bin
COPY src src
COPY web web
RUN npm run build && npm prune --omit=dev --ignore-scripts --no-audit --no-fund

FROM $BASE AS program
ENV NODE_ENV=production
WORKDIR /opt/warren
COPY --from=build /build/node_modules node_modules
COPY --from=build /build/dist dist
COPY --from=build /build/integrations/node integrations/node
COPY package.json LICENSE ./
COPY bin bin
COPY proto proto
# Help texts and problems point to the manual.
COPY docs docs
COPY examples examples
COPY deploy/image/warren.yaml /etc/warren/warren.yaml
# Probes of Helm charts call curl in the container.
RUN ln -s /opt/warren/bin/warren /usr/local/bin/warren \
  && ln -s /opt/warren/bin/rabbitmqctl /opt/warren/bin/rabbitmqadmin /opt/warren/bin/rabbitmq-* /usr/local/bin/ \
  && ln -s /opt/warren/bin/docker-entrypoint.sh /usr/local/bin/ \
  && apt-get update && apt-get install --yes --no-install-recommends curl && rm -rf /var/lib/apt/lists/*
EXPOSE 5672 7672 1883 61613 15672 15692 25672
# Healthy: clients can log in.
HEALTHCHECK --interval=30s --timeout=15s --start-period=60s CMD ["rabbitmq-diagnostics", "-q", "check_running"]
ENTRYPOINT ["docker-entrypoint.sh"]

# For compose files that were written for RabbitMQ: docker build --target compose .
# It begins as root, which gives the node its folder in a volume of any owner. The node and its tools then run as this user.
FROM program AS compose
ENV IMAGE_RUN_AS=1000
ENV WARREN_RABBITMQ_DIRECTORY=/etc/rabbitmq
RUN install -d -o node -g node -m 1777 /var/lib/warren /var/lib/rabbitmq /etc/rabbitmq /etc/rabbitmq/conf.d
VOLUME /var/lib/warren
CMD ["server", "--config", "/etc/warren/warren.yaml"]

# The default image, which never runs as root.
FROM program
# Commands in the container, and nodes with another warren.yaml, also read the files that are mounted for RabbitMQ.
ENV WARREN_RABBITMQ_DIRECTORY=/etc/rabbitmq
# A new volume gets the mode of its path, and start scripts write to /etc/rabbitmq.
RUN install -d -o node -g node -m 1777 /var/lib/warren /var/lib/rabbitmq /etc/rabbitmq /etc/rabbitmq/conf.d
# `node`, by number: Kubernetes wants to see that it is not root. The node writes only to its data directory, which any uid may do.
USER 1000:1000
# /var/lib/rabbitmq must not be a volume of the image: a node takes a mount there for the user's choice.
VOLUME /var/lib/warren
CMD ["server", "--config", "/etc/warren/warren.yaml"]
