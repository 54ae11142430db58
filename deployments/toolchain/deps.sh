#!/usr/bin/env bash
# Installs what is missing of the Debian packages that a purpose needs: build, client (redis-cli), check, test,
# kafka (a broker), system (for `make test-system`), release (for `make test-release`, besides all of those),
# containers (for `make containers`), or arm64 (for `make dist ARCH=arm64`).
#
#   deployments/toolchain/deps.sh build test
#
# Quick and silent when nothing is missing: it asks dpkg only. Needs root, or sudo.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)

packages=()
for purpose in "$@"; do
  case $purpose in
    build) packages+=(gcc libc6-dev liblua5.1-0-dev)
      # What fetches the toolchain and RocksDB's library, if that is still to be done.
      if "$here/go/install.sh" --needed; then packages+=(python3-pip); fi
      [ -d "$("$here/rocksdb/install.sh" --home)" ] || command -v mvn > /dev/null || packages+=(maven)
      ;;
    client) command -v redis-cli > /dev/null || packages+=(redis-tools) ;;
    test) packages+=(redis-server redis-tools rsync)
      [ "$(uname -m)" != aarch64 ] || packages+=(qemu-user) # for foreign/redis-server
      ;;
    check) packages+=(protobuf-compiler)
      command -v shellcheck > /dev/null || packages+=(shellcheck)
      # Those of other languages may come from anywhere: what counts is that there are commands.
      command -v node > /dev/null || packages+=(nodejs)
      command -v npm > /dev/null || packages+=(npm)
      python3 -m pip --version > /dev/null 2>&1 || packages+=(python3 python3-pip)
      ;;
    system) packages+=(zstd curl openssl)
      command -v javac > /dev/null || packages+=(default-jdk-headless)
      command -v python3 > /dev/null || packages+=(python3)
      ;;
    release) packages+=(binutils debootstrap systemd-container)
      command -v ip > /dev/null || packages+=(iproute2)
      # The browser for the console's tests. Ubuntu has it only as a snap, which its package installs.
      if ! command -v chromium chromium-browser google-chrome > /dev/null; then
        if grep -qs '^ID=ubuntu' /etc/os-release; then packages+=(chromium-browser); else packages+=(chromium); fi
      fi
      command -v haproxy > /dev/null || packages+=(haproxy)
      # Readers of a changefeed's topics.
      command -v kcat > /dev/null || packages+=(kcat)
      compgen -G '/usr/lib/postgresql/*/bin/postgres' > /dev/null || packages+=(postgresql)
      # Applications in Ruby and PHP, which have no other registry here. Other releases have other versions.
      if grep -qs '^VERSION_CODENAME=bookworm' /etc/os-release; then
        packages+=(ruby-sidekiq php-cli php-illuminate-cache php-illuminate-redis php-predis php-redis)
      fi
      ;;
    containers) packages+=(debootstrap podman crun netavark aardvark-dns iptables iproute2 redis-tools curl openssl) ;;
    arm64) packages+=(gcc-aarch64-linux-gnu libc6-dev-arm64-cross libstdc++6-arm64-cross)
      command -v qemu-aarch64 > /dev/null || packages+=(qemu-user)
      command -v mvn > /dev/null || packages+=(maven)
      ;;
    kafka)
      command -v java > /dev/null || packages+=(default-jre-headless)
      command -v mvn > /dev/null || packages+=(maven)
      ;;
    *) echo "deps.sh: no purpose '$purpose': build, client, check, test, kafka, system, release, containers or arm64" >&2
      exit 2
      ;;
  esac
done

if ! command -v dpkg-query > /dev/null; then
  echo "this isn't Debian or Ubuntu: if the build fails, install what these of its packages hold: ${packages[*]}" >&2
  exit 0
fi

installed() { [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }

missing=()
for package in "${packages[@]}"; do
  installed "$package" || missing+=("$package")
done

if [ ${#missing[@]} -gt 0 ]; then
  as_root=()
  if [ "$(id -u)" != 0 ]; then
    command -v sudo > /dev/null || { echo "as root, install: apt-get install ${missing[*]}" >&2; exit 1; }
    as_root=(sudo)
  fi
  # Packages must not start daemons: tests start their own servers on free ports, and a port that is taken helps nobody.
  policy=/usr/sbin/policy-rc.d
  if [ ! -e $policy ]; then
    printf '#!/bin/sh\nexit 101\n' | "${as_root[@]}" tee $policy > /dev/null
    "${as_root[@]}" chmod +x $policy
    trap '"${as_root[@]}" rm -f $policy' EXIT
  fi
  echo "installing ${missing[*]}" >&2
  "${as_root[@]}" apt-get update -q >&2
  "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends "${missing[@]}" >&2
  if [[ " ${missing[*]} " == *" redis-server "* ]] && command -v systemctl > /dev/null; then
    "${as_root[@]}" systemctl disable redis-server > /dev/null 2>&1 || true # nor start it with the machine
  fi
fi
