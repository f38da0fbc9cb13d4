# The images of ChatSystem, one per program: `docker build --target standalone .`, or `api`, `worker` or `operator`. `make images`
# builds all of them, also without Docker. `docker build --target downloads --output DIR .` writes chatctl and chat-standalone to DIR.
#
# The programs run as user 65532, stop on SIGTERM and write no files outside of a volume, so the root file system can be mounted
# read-only. The images have no shell, only the C library and the certificates of public authorities.

# The same version as in rust-toolchain.toml.
ARG RUST=1.95.0

# Programs need the C library of the system on which they were built, or a newer one. Debian 12 is older than the base of the
# images, so that chatctl and chat-standalone also run on older systems.
FROM rust:${RUST}-slim-bookworm AS source
ARG RUST
ARG PROFILE=dist
# RUSTUP_TOOLCHAIN overrides rust-toolchain.toml, which would also install rustfmt and clippy.
ENV RUSTUP_TOOLCHAIN=${RUST} PROFILE=${PROFILE} CARGO_TARGET_DIR=/target/${PROFILE}
WORKDIR /src
COPY . .

# Docker keeps the mounted directories for the next build, which then compiles only what has changed.
FROM source AS chat
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/target \
    cargo build --locked --profile ${PROFILE} -p api -p worker --features api/cluster,worker/cluster,api/otlp,worker/otlp \
    && install -D --target-directory=/programs /target/${PROFILE}/*/chat-api /target/${PROFILE}/*/chat-worker

FROM source AS chat-operator
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/target \
    cargo build --locked --profile ${PROFILE} -p operator \
    && install -D --target-directory=/programs /target/${PROFILE}/*/chat-operator

FROM source AS chat-standalone
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/target \
    cargo build --locked --profile ${PROFILE} -p chatctl -p standalone \
    && install -D --target-directory=/programs /target/${PROFILE}/*/chatctl /target/${PROFILE}/*/chat-standalone \
    && mkdir /empty

FROM scratch AS downloads
COPY --from=chat-standalone /programs/ /

FROM gcr.io/distroless/cc-debian13:nonroot AS program
ARG VERSION=dev
LABEL org.opencontainers.image.version=${VERSION} \
      org.opencontainers.image.source=https://github.com/chatsystem/chatsystem \
      org.opencontainers.image.licenses=Apache-2.0
USER 65532:65532
WORKDIR /

FROM program AS api
LABEL org.opencontainers.image.title=chat-api \
      org.opencontainers.image.description="The HTTP API of ChatSystem"
COPY --from=chat /programs/chat-api /usr/local/bin/chat-api
# 8080 is the API. 8081 serves health checks and metrics, and is only meant for the cluster.
EXPOSE 8080 8081
ENTRYPOINT ["/usr/local/bin/chat-api"]

FROM program AS worker
LABEL org.opencontainers.image.title=chat-worker \
      org.opencontainers.image.description="The workers and maintenance commands of ChatSystem"
COPY --from=chat /programs/chat-worker /usr/local/bin/chat-worker
EXPOSE 8081
ENTRYPOINT ["/usr/local/bin/chat-worker"]

FROM program AS operator
LABEL org.opencontainers.image.title=chat-operator \
      org.opencontainers.image.description="Turns a ChatSystem resource into a running system"
COPY --from=chat-operator /programs/chat-operator /usr/local/bin/chat-operator
ENTRYPOINT ["/usr/local/bin/chat-operator"]

FROM program AS standalone
LABEL org.opencontainers.image.title=chat-standalone \
      org.opencontainers.image.description="ChatSystem in one process, and its command line client"
COPY --from=chat-standalone /programs/ /usr/local/bin/
# A new volume gets the owner of this directory.
COPY --from=chat-standalone --chown=65532:65532 /empty /data
# tests/scripts/offline/images reads this line.
ENV CHAT_DATA_DIR=/data CHAT_LISTEN=0.0.0.0:8080 CHAT_ADMIN_LISTEN=0.0.0.0:8081 CHAT_AUTH_MODE=keys
VOLUME /data
EXPOSE 8080 8081
ENTRYPOINT ["/usr/local/bin/chat-standalone"]
