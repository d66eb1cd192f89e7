# The image for kubernetes.yaml. Build it at the top of the repository:
#
#   docker build -f examples/many-machines/Dockerfile -t REGISTRY/raft-sim:COMMIT .
FROM rust:1.100-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --release --locked -p raft-sim

FROM debian:bookworm-slim
COPY --from=build /source/target/release/raft-sim /usr/local/bin/raft-sim
USER 1000:1000
WORKDIR /results
ENTRYPOINT ["raft-sim"]
