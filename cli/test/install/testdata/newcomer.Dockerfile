# An ordinary user on a Debian with only git, make and sudo. The context is a clone.
FROM debian:12
RUN apt-get update && apt-get install -y --no-install-recommends git make sudo \
 && useradd --create-home user && echo 'user ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/user
COPY --chown=user . /home/user/zankv
# The test mounts Go's caches there.
ENV GOCACHE=/root/.cache/go-build GOMODCACHE=/root/go/pkg/mod
RUN chown -R user /root
USER user
WORKDIR /home/user/zankv
# The steps of `make run` and `make test` that download. The rest runs without a network.
RUN make deps-run build && make deps-main && PATH=$(deployments/toolchain/go/install.sh --path) go mod download
