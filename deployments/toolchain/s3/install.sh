#!/usr/bin/env bash
# Builds the S3 server that tests use, Versity's gateway over a folder, into a cache outside the tree.
#
#   deployments/toolchain/s3/install.sh          build if the cache lacks it
#   deployments/toolchain/s3/install.sh --where  print the path of the program if it is there, else exit 1
#
# go.mod beside this file pins the server and all that it is made of, and go.sum has their digests. The program's folder carries
# a digest of these files, so that a change of any builds anew. It is built in a folder beside it that is renamed at the end:
# a folder that exists is complete.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${ZANKV_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/zankv}
digest=$(cd "$here" && cat install.sh go.mod go.sum | sha256sum | cut -c1-12)
home=$cache/s3-$digest

if [ "${1:-}" = --where ]; then
  [ -d "$home" ] || exit 1
  printf '%s\n' "$home/versitygw"
  exit 0
fi
[ ! -d "$home" ] || exit 0

mkdir -p "$cache"
work=$(mktemp -d "$cache/.s3-XXXXXX")
trap 'rm -rf "$work"' EXIT

echo "s3: building a server for tests into $home, which takes a minute or two" >&2
PATH=$("$here/../go/install.sh" --path)
mkdir "$work/home"
# With make's GOFLAGS, the standard library is already in the build cache.
GOGC=400 nice go build -C "$here" -mod=readonly -buildvcs=false -ldflags='-s -w' -o "$work/home/versitygw" \
  github.com/versity/versitygw/cmd/versitygw > "$work/log" 2>&1 || { cat "$work/log" >&2; echo "s3: go build failed" >&2; exit 1; }
[ -d "$home" ] || mv -T "$work/home" "$home"
