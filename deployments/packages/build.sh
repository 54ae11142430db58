#!/usr/bin/env bash
# Builds what other machines install, for the kind of processor that this one has, into dist/:
#
#   zankv-VERSION-linux-ARCH.tar.gz  bin/, lib/ and share/, to be unpacked anywhere
#   zankv_VERSION_ARCH.deb           the same under /usr, with systemd units that start nothing by themselves
#
# `make dist` runs it with VERSION and LDFLAGS. Both hold the same programs, which look for RocksDB in ../lib/zankv beside their own folder.
# They run on every system with at least the glibc below; if the C compiler here made them need a newer one, this ends with an error.
set -euo pipefail
cd "$(dirname "$0")/../.."

glibc=2.35 # Ubuntu 22.04's, the oldest that we promise
arch=$(go env GOARCH)
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2> /dev/null || date +%s)}

# Lua is linked into the programs, and its license demands that its notice goes with them.
notice=${LUA_NOTICE:-/usr/share/doc/liblua5.1-0-dev/copyright}
if ! grep -qs 'Copyright.*PUC-Rio' "$notice"; then
  echo "dist: $notice doesn't hold Lua's copyright notice: install liblua5.1-0-dev, or set LUA_NOTICE to a file that does" >&2
  exit 1
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck disable=SC2153 # make sets VERSION
name=zankv-$VERSION-linux-$arch
root=$work/$name
mkdir -p "$root/bin" "$root/lib/zankv" dist
install -D -m 644 "$notice" "$root/share/doc/zankv/copyright.lua5.1"

rocksdb=$(deployments/rocksdb/install.sh --home)
# shellcheck disable=SC2016 # $ORIGIN is the loader's
LD_RUN_PATH='$ORIGIN/../lib/zankv' deployments/build.sh "$root/bin" -ldflags "$LDFLAGS -s -w"
cp "$rocksdb"/lib/librocksdb.so.* "$root/lib/zankv/"

needs=$(objdump -T "$root"/bin/* "$root"/lib/zankv/* | grep -o 'GLIBC_[0-9.]*' | sort -uV | tail -n 1)
if [ "$(printf '%s\n' "GLIBC_$glibc" "$needs" | sort -V | tail -n 1)" != "GLIBC_$glibc" ]; then
  echo "dist: these programs need $needs, and Ubuntu 22.04 has $glibc: build on Debian 12 or Ubuntu 22.04, or in a container of one" >&2
  exit 1
fi

tar -C "$work" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner -cf - "$name" | gzip -n > "dist/$name.tar.gz"
echo "dist/$name.tar.gz"

if ! command -v dpkg-deb > /dev/null; then
  echo "dist: no .deb, because dpkg-deb isn't here" >&2
  exit 0
fi
# A Debian version begins with a digit; a build between tags has only its commit.
version=${VERSION#v}
[[ $version == [0-9]*.* ]] || version=0~$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d.%H%M%S)+$version
version=${version//-/+}
package=$work/deb
mkdir -p "$package/DEBIAN" "$package/usr/lib/systemd/system"
cp -r "$root/bin" "$root/lib" "$root/share" "$package/usr/"
cp deployments/packages/zankv.service deployments/packages/placedriver.service "$package/usr/lib/systemd/system/"
cat > "$package/DEBIAN/control" <<END
Package: zankv
Version: $version
Architecture: $arch
Maintainer: ZanKV <zankv@localhost>
Section: database
Priority: optional
Depends: libc6 (>= $glibc), libstdc++6, libgcc-s1
Installed-Size: $(du -sk "$package/usr" | cut -f1)
Description: distributed, durable store behind the Redis protocol
 Data node, placement driver, change stream tools and a whole cluster in one process for
 trying it out: zankv local.
END
dpkg-deb --root-owner-group -Zgzip -z1 --build "$package" "dist/zankv_${version}_$arch.deb" > /dev/null
echo "dist/zankv_${version}_$arch.deb"
