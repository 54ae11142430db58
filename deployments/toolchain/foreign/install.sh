#!/usr/bin/env bash
# Unpacks one of the distribution's packages for another architecture, with those that it depends on, into a cache
# outside the tree. It prints the directory.
#
#   deployments/toolchain/foreign/install.sh arm64 liblua5.1-0-dev
#
# apt gets lists of its own, because `dpkg --add-architecture` would change the whole machine.
set -euo pipefail

arch=$1 package=$2
cache=${ZANKV_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/zankv}
home=$cache/$package-$arch-$(sha256sum < /etc/os-release | cut -c1-12)

# The directory is renamed at the end, so one that exists is complete.
install() {
  echo "installing $package for $arch into $home"
  mkdir -p "$cache"
  work=$(mktemp -d "$cache/.foreign-XXXXXX")
  trap 'rm -rf "$work"' EXIT
  mkdir -p "$work"/{lists,archives}/partial
  local file link apt=(apt-get -qq -o APT::Architecture="$arch" -o APT::Architectures="$arch" -o Debug::NoLocking=1
    -o APT::Sandbox::User="$(id -un)" -o Dir::State::lists="$work/lists" -o Dir::State::status=/dev/null
    -o Dir::Cache="$work")
  "${apt[@]}" update || true # not every source has that architecture, and one is enough
  "${apt[@]}" install --download-only --no-install-recommends "$package" ||
    { echo "apt found no $package for $arch: add a source for that architecture"; return 1; }
  for file in "$work"/archives/*.deb; do dpkg-deb --extract "$file" "$work/home"; done
  # Absolute links, such as that of the loader, would lead to this machine's own files.
  find "$work/home" -type l -lname '/*' | while IFS= read -r link; do
    ln -sfn "$home$(readlink "$link")" "$link"
  done
  [ -d "$home" ] || mv -T "$work/home" "$home"
}

[ -d "$home" ] || install >&2
echo "$home"
