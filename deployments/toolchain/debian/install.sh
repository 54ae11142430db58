#!/usr/bin/env bash
# Installs root file systems of Debian 12 for the tests in cli/test/install, into a cache outside the tree, and prints
# their directory. It needs root and debootstrap. In that directory:
#
#   plain/   the essential packages and apt, like the image debian:12
#   host/    the same with systemd, and what the tests' commands need
#
# Both get this machine's mirror of Debian, or $DEBIAN_MIRROR, its own certificate authorities and its settings for pip.
set -euo pipefail

cache=${ZANKV_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/zankv}
home=$cache/debian-$(sha256sum < "${BASH_SOURCE[0]}" | cut -c1-12)

bootstrap() {
  local mirror file
  [ "$(id -u)" = 0 ] || { echo "debian: the tests of installing need root"; return 1; }
  # shellcheck disable=SC2016 # apt fills it in
  mirror=${DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
  [ -n "$mirror" ] || { echo "debian: this machine has no mirror of Debian: set DEBIAN_MIRROR"; return 1; }
  mkdir -p "$cache"
  work=$(mktemp -d "$cache/.debian-XXXXXX")
  trap 'rm -rf --one-file-system "$work"' EXIT
  umask 022

  unshare --mount debootstrap --variant=minbase bookworm "$work/plain" "$mirror"
  for file in /usr/local/share/ca-certificates /etc/pip.conf; do
    if [ -e $file ]; then cp -rL --parents $file "$work/plain"; fi
  done
  echo force-unsafe-io > "$work/plain/etc/dpkg/dpkg.cfg.d/no-syncs"
  cp -a "$work/plain" "$work/host"
  DEBIAN_FRONTEND=noninteractive unshare --pid --fork --root "$work/host" --mount \
    apt-get install -y -q --no-install-recommends systemd-sysv dbus curl bindfs
  rm -f "$work"/*/var/cache/apt/archives/*.deb "$work"/*/etc/hostname "$work"/host/etc/systemd/system/timers.target.wants/*
  truncate -s 0 "$work"/*/etc/resolv.conf "$work/host/etc/machine-id"
  [ -d "$home" ] || mv -T "$work" "$home"
}

[ -d "$home" ] || bootstrap >&2
echo "$home"
