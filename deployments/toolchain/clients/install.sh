#!/usr/bin/env bash
# Installs the Redis clients, applications and readers of topics that tests run, at the versions that the files beside it pin, into
# a cache outside the tree.
#
#   deployments/toolchain/clients/install.sh          install if the cache lacks them
#   deployments/toolchain/clients/install.sh --where  print the cache's folder if it is complete, else exit 1
#
# In the folder: python/ (for PYTHONPATH), node/node_modules/ (for NODE_PATH), java/ (jars for the class path), readers/ (jars
# of software that reads a changefeed's topics) and connect/ (for Kafka Connect's plugin.path). Everything fetched is checked
# against a digest kept here: requirements.txt, package-lock.json, jars.sha256, readers.sha256. The folder's name carries a
# digest of these files, so that a change of any installs anew. The work is done in a folder beside it that is renamed at the
# end: a folder that exists is complete.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${ZANKV_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/zankv}
pins=(install.sh requirements.txt package.json package-lock.json pom.xml jars.sha256 readers.xml readers.sha256)
digest=$(cd "$here" && cat "${pins[@]}" | sha256sum | cut -c1-12)
home=$cache/clients-$digest

if [ "${1:-}" = --where ]; then
  [ -d "$home" ] || exit 1
  printf '%s\n' "$home"
  exit 0
fi
[ ! -d "$home" ] || exit 0

mkdir -p "$cache"
work=$(mktemp -d "$cache/.clients-XXXXXX")
trap 'rm -rf "$work"' EXIT

# quietly runs a command whose words matter only if it fails.
quietly() {
  "$@" > "$work/log" 2>&1 || { cat "$work/log" >&2; echo "clients: $1 failed" >&2; exit 1; }
}

echo "clients: installing Redis clients and applications into $home" >&2
export PIP_ROOT_USER_ACTION=ignore # Ubuntu 22.04's pip doesn't know the flag
quietly python3 -m pip install --disable-pip-version-check --no-deps --require-hashes \
  --only-binary :all: --target "$work/home/python" -r "$here/requirements.txt"

mkdir -p "$work/home/node"
cp "$here/package.json" "$here/package-lock.json" "$work/home/node/"
quietly npm ci --prefix "$work/home/node" --ignore-scripts --no-audit --no-fund

# jars copies what a project needs into a folder. Maven's own check is of digests that come from where the files come from; those
# given here are ours, and name every file.
jars() {
  local project=$1 folder=$2 digests=$3
  quietly mvn -B -f "$here/$project" -DoutputDirectory="$work/home/$folder" \
    org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies
  (cd "$work/home/$folder" && LC_ALL=C sha256sum ./*) > "$work/jars"
  diff "$here/$digests" "$work/jars" >&2 || { echo "clients: these files aren't those of $digests" >&2; exit 1; }
}
jars pom.xml java jars.sha256
jars readers.xml readers readers.sha256
mkdir "$work/home/connect"
tar -xzf "$work"/home/readers/debezium-connector-jdbc-*-plugin.tar.gz -C "$work/home/connect"
rm "$work"/home/readers/*.tar.gz

[ -d "$home" ] || mv -T "$work/home" "$home"
