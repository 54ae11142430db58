#!/usr/bin/env bash
# Installs RocksDB for building, at the version that pom.xml pins, into a cache outside the tree.
#
#   deployments/toolchain/rocksdb/install.sh          install if the cache lacks it
#   deployments/toolchain/rocksdb/install.sh --home   print the cache's folder, whether it is there or not
#   deployments/toolchain/rocksdb/install.sh --env    install, and print the variables by which gcc, and so Go, finds it:
#                                           eval "$(deployments/toolchain/rocksdb/install.sh --env)"
#
# With ZANKV_ARCH=arm64, it works on the library for a cross compiler.
#
# In the folder: lib/ (for the linker, and for the programs that it links) and include/rocksdb/c.h. The library is checked against
# libraries.sha256. The folder's name carries a digest of the pins, so that a change of any installs anew. The work is done in a
# folder beside it that is renamed at the end: a folder that exists is complete. README.md says why this library.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${ZANKV_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/zankv}
PATH=$("$here/../go/install.sh" --path)
export GOTOOLCHAIN=${GOTOOLCHAIN:-auto}
bindings=$(sed -n 's|^\s*github.com/linxGnu/grocksdb ||p' "$here/../../../go.mod")
layout=1 # of the folder: a change of it installs anew, too
digest=$( (cat "$here/pom.xml" "$here/libraries.sha256"; echo "$bindings $layout") | sha256sum | cut -c1-12)
home=$cache/rocksdb-$digest${ZANKV_ARCH:+-$ZANKV_ARCH}

install() {
  local library version
  case "$(uname -s) ${ZANKV_ARCH:-$(uname -m)}" in
    'Linux x86_64') library=librocksdbjni-linux64.so ;;
    'Linux aarch64' | 'Linux arm64') library=librocksdbjni-linux-aarch64.so ;;
    *) echo "rocksdb: there is no pinned library for $(uname -sm): ZanKV runs on Linux, x86-64 and arm64" >&2; return 1 ;;
  esac
  version=$(sed -n 's|^ *<version>\([0-9.]*\.[0-9.]*\)</version>|\1|p' "$here/pom.xml")
  echo "rocksdb: installing $version into $home" >&2
  mkdir -p "$cache"
  work=$(mktemp -d "$cache/.rocksdb-XXXXXX")
  trap 'rm -rf "$work"' EXIT

  # Maven's own lines go to the log, and the names of what it has fetched to the terminal, too.
  mvn -B -f "$here/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.8.1:unpack-dependencies \
    -Dmdep.unpack.includes="$library" -DoutputDirectory="$work" -DmarkersDirectory="$work/markers" 2>&1 |
    tee "$work/log" | sed -un 's|^\(.*\] \)*Downloaded from [^:]*: .*/\([^/ ]* (.*)\)|  \2|p' >&2 ||
    { cat "$work/log" >&2; echo "rocksdb: mvn failed" >&2; return 1; }
  (cd "$work" && grep " $library\$" "$here/libraries.sha256" | sha256sum --check --quiet --strict) >&2 ||
    { echo "rocksdb: $library isn't that of libraries.sha256" >&2; return 1; }

  mkdir -p "$work/home/lib" "$work/home/include/rocksdb"
  install_file "$work/$library" "$work/home/lib/librocksdb.so.$version"
  # Programs ask for the name with the version, so none ever loads another one.
  echo "INPUT(-l:librocksdb.so.$version)" > "$work/home/lib/librocksdb.so"
  # grocksdb names these to the linker, too. RocksDB's library has what it needs of them; these are empty archives.
  for empty in stdc++ snappy lz4 zstd z; do
    printf '!<arch>\n' > "$work/home/lib/lib$empty.a"
  done
  (cd "$here/../../.." && go mod download github.com/linxGnu/grocksdb)
  install_file "$(cd "$here/../../.." && go list -m -f '{{.Dir}}' github.com/linxGnu/grocksdb)/c.h" "$work/home/include/rocksdb/c.h"
  [ -d "$home" ] || mv -T "$work/home" "$home"
}

install_file() { command install -m 644 "$1" "$2"; }

case ${1:-} in
  --home) printf '%s\n' "$home" ;;
  --env)
    [ -d "$home" ] || install
    printf 'export PATH="%s" GOTOOLCHAIN="%s"\n' "$PATH" "$GOTOOLCHAIN"
    printf 'export C_INCLUDE_PATH="%s/include" LIBRARY_PATH="%s/lib" LD_RUN_PATH="%s/lib"\n' "$home" "$home" "$home"
    ;;
  '') [ -d "$home" ] || install ;;
  *) echo "usage: install.sh [--home | --env]" >&2; exit 2 ;;
esac
