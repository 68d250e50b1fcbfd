# From the top of the checkout: docker build --file deploy/container/Dockerfile --tag sharddb .
FROM rust:1.100-bookworm AS build
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/root/.cache/sharddb \
    scripts/package /packages

FROM debian:bookworm-slim
# A fixed number lets Kubernetes check that the user is not root, and keeps volumes readable by later images.
RUN useradd --uid 5433 --user-group --home-dir /var/lib/sharddb sharddb
# `sharddb import` runs pg_dump, which refuses servers that are newer than itself. Debian's is version 15, so it comes from PostgreSQL's
# own repository.
RUN --mount=from=build,source=/packages,target=/packages \
    apt-get update && apt-get install -y --no-install-recommends /packages/*.deb ca-certificates curl postgresql-common tzdata \
    && /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y && apt-get install -y --no-install-recommends postgresql-client-18 \
    && rm -rf /var/lib/apt/lists/* && install -d -o sharddb -g sharddb /certs
COPY deploy/container/sharddb-node /usr/local/bin/
USER 5433:5433
VOLUME /var/lib/sharddb
EXPOSE 5433 7433 8433
HEALTHCHECK --interval=5s --start-period=5m CMD ["curl", "--fail", "--silent", "http://127.0.0.1:8433/readyz"]
CMD ["sharddb-node"]
