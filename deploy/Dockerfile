# An image with the binary that `cargo xtask build` makes, stripped, the libraries that it loads, the authorities
# that HTTPS to S3 needs, and the manual.
# Build it in the top folder of the repository:
#
#   cargo xtask build
#   docker build -t localhost/holdfast:0.6.0 -f deploy/Dockerfile .
FROM debian:trixie-slim AS files
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends binutils ca-certificates
COPY target/release/holdfast /holdfast
# A binary that was built on Debian 12 needs glibc 2.34; this Debian has 2.41. `--version` fails if that is too old.
RUN set -e; \
    strip /holdfast; \
    /holdfast --version; \
    ldd /holdfast | grep -o '/[^ ]*' | while read -r library; do \
        install -D "$library" "/files$library"; \
    done; \
    install -D -m 644 /etc/ssl/certs/ca-certificates.crt /files/etc/ssl/certs/ca-certificates.crt; \
    install -d /files/etc /volume/data; \
    echo 'hosts: files dns' >/files/etc/nsswitch.conf

FROM scratch
COPY --from=files /files /
COPY --from=files --chown=1000:1000 /volume /
# Only the layers from here on change from one version to the next.
COPY docs /usr/share/doc/holdfast/docs
COPY deploy/monitoring /usr/share/doc/holdfast/deploy/monitoring
COPY proto/admin.proto /usr/share/doc/holdfast/proto/admin.proto
COPY tests/security/privilege_rules.txt /usr/share/doc/holdfast/tests/security/privilege_rules.txt
COPY --from=files /holdfast /usr/local/bin/holdfast
ENV PATH=/usr/local/bin
# The node writes only to its data directory, so the root file system can be read-only. Mount a volume at /data.
USER 1000:1000
EXPOSE 5433 7433 8433
ENTRYPOINT ["/usr/local/bin/holdfast"]
