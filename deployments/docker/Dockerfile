# All of ZanKV's commands, and etcd. Build it at the top of the source tree:
#
#   docker build -t zankv -f deployments/docker/Dockerfile .

# Not the slim image: that one leaves out /usr/share/doc, and so Lua's licence.
FROM debian:12 AS build
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates make binutils
WORKDIR /source
COPY . .
RUN make dist && mkdir /unpacked && tar -xzf dist/zankv-*.tar.gz -C /unpacked --strip-components=1

FROM debian:12-slim
# curl is for health checks, and the authorities are for S3, Kafka and webhooks.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates curl && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 10001 --user-group --home-dir /var/lib/zankv --shell /usr/sbin/nologin zankv \
 && install -d -m 700 -o zankv -g zankv /var/lib/zankv
COPY --from=build /unpacked /usr/local
USER 10001:10001
WORKDIR /var/lib/zankv
VOLUME /var/lib/zankv
EXPOSE 16379 12380 12381 12382 18001
CMD ["zankv", "local", "--host", "0.0.0.0", "--partitions", "1", "--data-dir", "/var/lib/zankv/local"]
