#!/usr/bin/env bash
# Installs the tools that check and test the console, at the versions that package-lock.json pins, into a cache outside the tree.
#
#   deployments/toolchain/web/install.sh          install if the cache lacks them
#   deployments/toolchain/web/install.sh --where  print the cache's node_modules if it is complete, else exit 1
#
# The work is done in a directory beside the cache's, which is renamed at the end: a directory that exists is complete.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${ZANKV_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/zankv}
home=$cache/web-$(sha256sum < "$here/package-lock.json" | cut -c1-12)

if [ "${1:-}" = --where ]; then
  [ -d "$home" ] || exit 1
  printf '%s\n' "$home/node_modules"
  exit 0
fi
[ ! -d "$home" ] || exit 0

mkdir -p "$cache"
work=$(mktemp -d "$cache/.web-XXXXXX")
trap 'rm -rf "$work"' EXIT

echo "web: installing ESLint, TypeScript and Playwright into $home" >&2
mkdir "$work/home"
cp "$here/package.json" "$here/package-lock.json" "$work/home/"
npm ci --prefix "$work/home" --ignore-scripts --no-audit --no-fund --loglevel error >&2
[ -d "$home" ] || mv -T "$work/home" "$home"
