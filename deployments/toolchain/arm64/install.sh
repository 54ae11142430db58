#!/usr/bin/env bash
# Installs what an x86-64 machine needs to build for arm64 and to run the result, and prints the variables for both:
#
#   variables=$(deployments/toolchain/arm64/install.sh) && eval "$variables"
#
# The cross compiler and qemu-user are packages of this machine. RocksDB and Lua go into a cache outside the tree.
set -euo pipefail
cd "$(dirname "$0")/.."

./deps.sh arm64
lua=$(foreign/install.sh arm64 liblua5.1-0-dev)
export ZANKV_ARCH=arm64
rocksdb/install.sh
rocksdb=$(rocksdb/install.sh --home)

# A cross compiler ignores LIBRARY_PATH. Lua's directories come last, because they have a C library too.
printf 'export %q\n' ZANKV_ARCH=arm64 GOARCH=arm64 CGO_ENABLED=1 CC=aarch64-linux-gnu-gcc \
  C_INCLUDE_PATH="$rocksdb/include" LD_RUN_PATH="$rocksdb/lib" \
  CGO_CPPFLAGS="-idirafter '$lua/usr/include' -idirafter '$lua/usr/include/aarch64-linux-gnu'" \
  CGO_LDFLAGS="'-L$rocksdb/lib' -L/usr/aarch64-linux-gnu/lib '-L$lua/usr/lib/aarch64-linux-gnu'" \
  QEMU_LD_PREFIX=/usr/aarch64-linux-gnu
