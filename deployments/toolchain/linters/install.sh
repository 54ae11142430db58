#!/usr/bin/env bash
# Installs ruff and mypy, at the versions that requirements.txt pins, into a cache outside the tree.
#
#   deployments/toolchain/linters/install.sh          install if the cache lacks them
#   deployments/toolchain/linters/install.sh --where  print the cache's folder if it is complete, else exit 1
#
# The folder is for PYTHONPATH, and has bin/ruff. Its name carries a digest of the pins and of Python's version, because
# mypy is compiled for one version. The work is done in a folder beside it that is renamed at the end: a folder that
# exists is complete.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${ZANKV_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/zankv}
digest=$( (cat "$here/requirements.txt"; python3 --version) | sha256sum | cut -c1-12)
home=$cache/linters-$digest

if [ "${1:-}" = --where ]; then
  [ -d "$home" ] || exit 1
  printf '%s\n' "$home"
  exit 0
fi
[ ! -d "$home" ] || exit 0

mkdir -p "$cache"
work=$(mktemp -d "$cache/.linters-XXXXXX")
trap 'rm -rf "$work"' EXIT

echo "linters: installing ruff and mypy into $home" >&2
PIP_ROOT_USER_ACTION=ignore python3 -m pip install --quiet --disable-pip-version-check --no-compile --no-deps \
  --require-hashes --only-binary :all: --target "$work/home" -r "$here/requirements.txt" >&2
[ -d "$home" ] || mv -T "$work/home" "$home"
