#!/usr/bin/env bash
# Builds what other machines install, into dist/ or $DIST:
#
#   zankv-VERSION-linux-ARCH.tar.gz  bin/, lib/ and share/, to be unpacked anywhere; systemd finds its units in /usr/local
#   zankv_VERSION_ARCH.deb           the same under /usr; it creates the user zankv, and starts nothing
#
# `make dist` runs it with VERSION, LDFLAGS and ARCH, which is empty for this machine's architecture.
# Both hold the same programs, which look for RocksDB in ../lib/zankv beside their own folder.
# They run on every system with at least the glibc below; if the C compiler here made them need a newer one, this ends with an error.
set -euo pipefail
cd "$(dirname "$0")/../.."

glibc=2.35 # Ubuntu 22.04's, the oldest that we promise

# Go's standard library is part of each program, with all of its known holes.
least=$(sed -n 's/^toolchain //p' go.mod) have=$(go env GOVERSION)
if [ "$(printf '%s\n' "$least" "$have" | sort -V | head -n 1)" != "$least" ]; then
  echo "dist: got $have, want $least or later: with GOTOOLCHAIN=auto, the go command fetches it" >&2
  exit 1
fi

host=$(go env GOHOSTARCH)
arch=${ARCH:-$host} emulator=()
if [ "$host $arch" = 'amd64 arm64' ]; then
  variables=$(deployments/toolchain/arm64/install.sh)
  eval "$variables"
  emulator=(qemu-aarch64)
elif [ "$arch" != "$host" ]; then
  echo "dist: can't build for $arch on $host: ARCH is this machine's architecture, or arm64" >&2
  exit 2
fi

dist=${DIST:-dist}
level=6 compression=(-Zgzip -z1)
[ -z "${QUICK:-}" ] || level=1 compression=(-Znone) # for tests: larger files, sooner
umask 022
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2> /dev/null || date +%s)}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck disable=SC2153 # make sets VERSION
name=zankv-$VERSION-linux-$arch
root=$work/$name
mkdir -p "$root/bin" "$root/lib/zankv" "$dist"
doc=$root/share/doc/zankv

# etcd is its project's own server, at the version of go.mod. The other name keeps it apart from a distribution's.
etcd=go.etcd.io/etcd/server/v3
COMMANDS="$(deployments/toolchain/build.sh --list) $etcd"
export COMMANDS
# shellcheck disable=SC2086 # a word for each command
deployments/packages/licenses.sh "$doc/licenses" $COMMANDS
install -m 644 "$doc/licenses/lua/copyright" "$doc/copyright.lua5.1"

rocksdb=$(deployments/toolchain/rocksdb/install.sh --home)
# shellcheck disable=SC2016 # $ORIGIN is the loader's
LD_RUN_PATH='$ORIGIN/../lib/zankv' deployments/toolchain/build.sh "$root/bin" -ldflags "$LDFLAGS -s -w"
mv "$root/bin/server" "$root/bin/zankv-etcd"
cp "$rocksdb"/lib/librocksdb.so.* "$root/lib/zankv/"
install -D -m 644 -t "$root/lib/systemd/system" deployments/packages/systemd/*

mkdir -p "$root/share/bash-completion/completions" "$root/share/zsh/site-functions"
for command in zankv placedriver zankv-cdc zankv-repair backup restore; do
  "${emulator[@]}" "$root/bin/$command" completion bash > "$root/share/bash-completion/completions/$command"
  "${emulator[@]}" "$root/bin/$command" completion zsh > "$root/share/zsh/site-functions/_$command"
done

# The documents keep their places in the source tree, so that the links between them work.
find README.md deployments/{manual,examples,alerts,dashboards,schemas,rsync,docker,helm} -type f \
  -exec cp --parents --no-preserve=mode -t "$doc" {} +
find backupfmt cdc cluster conflict replay wal deployments/{local,kafka,toolchain/rocksdb} -name '*.md' \
  -exec cp --parents --no-preserve=mode -t "$doc" {} +
find cli -name DESIGN.md -exec cp --parents --no-preserve=mode -t "$doc" {} +

needs=$(objdump -T "$root"/bin/* "$root"/lib/zankv/* | grep -o 'GLIBC_[0-9.]*' | sort -uV | tail -n 1)
if [ "$(printf '%s\n' "GLIBC_$glibc" "$needs" | sort -V | tail -n 1)" != "GLIBC_$glibc" ]; then
  echo "dist: these programs need $needs, and Ubuntu 22.04 has $glibc: build on Debian 12 or Ubuntu 22.04, or in a container of one" >&2
  exit 1
fi

tar -C "$work" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -cf - "$name" | gzip -n "-$level" > "$dist/$name.tar.gz"
echo "$dist/$name.tar.gz"

if ! command -v dpkg-deb > /dev/null; then
  echo "dist: no .deb, because dpkg-deb isn't here" >&2
  exit 0
fi
# A Debian version begins with a digit; a build between tags has only its commit.
version=${VERSION#v}
[[ $version == [0-9]*.* ]] || version=0~$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d.%H%M%S)+$version
version=${version//-/+}
package=$work/deb
install -D -t "$package/DEBIAN" deployments/packages/{postinst,prerm,postrm}
mv "$root" "$package/usr"
mv "$package/usr/share/zsh/site-functions" "$package/usr/share/zsh/vendor-completions" # where Debian's zsh looks
cat > "$package/DEBIAN/control" <<END
Package: zankv
Version: $version
Architecture: $arch
Maintainer: ZanKV <zankv@localhost>
Section: database
Priority: optional
Depends: libc6 (>= $glibc), libstdc++6, libgcc-s1, passwd
Installed-Size: $(du -sk "$package/usr" | cut -f1)
Description: distributed, durable store behind the Redis protocol
 Data node, placement driver, change stream tools and a whole cluster in one process for
 trying it out: zankv local.
END
dpkg-deb --root-owner-group "${compression[@]}" --build "$package" "$dist/zankv_${version}_$arch.deb" > /dev/null
echo "$dist/zankv_${version}_$arch.deb"
