# deploy/container/build creates the same image without a container engine. It reads the settings
# of the last stage, so keep each of them on one line.
FROM docker.io/library/rust:1.100-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --profile optimized --locked --package tenure \
 && deploy/container/rootfs target/optimized/tenure /rootfs \
 && chown 65532:65532 /rootfs/var/lib/tenure

FROM scratch
COPY --from=build /rootfs /
USER 65532:65532
WORKDIR /var/lib/tenure
ENV PATH=/usr/bin
EXPOSE 7400/tcp 7401/tcp
ENTRYPOINT ["/usr/bin/tenure"]
CMD ["serve", "--config", "tenure/tenure.toml"]
