# From the root of the repository: docker build -f deploy/Dockerfile -t quorate .
ARG GO_IMAGE=golang:1.26

FROM ${GO_IMAGE} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -o /out/quorate ./cmd/quorate && mkdir -p /out/lib/quorate

FROM scratch
# The public authorities are for backups to S3.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /src/LICENSE /src/THIRD_PARTY.md /usr/share/doc/quorate/
COPY --from=build /out/quorate /usr/bin/quorate
COPY --from=build --chown=65532:65532 /out/lib /var/lib
USER 65532:65532
# On these addresses a new node starts only with --trust or --insecure.
ENV QUORATE_DATA=/var/lib/quorate QUORATE_API=0.0.0.0:7400 QUORATE_GOSSIP=0.0.0.0:7401 QUORATE_PEER=0.0.0.0:7402
VOLUME /var/lib/quorate
EXPOSE 7400 7401 7401/udp 7402
ENTRYPOINT ["/usr/bin/quorate"]
CMD ["serve"]
