#!/usr/bin/env bash
# Copies the licences of all that is linked into some Go programs to a directory, and fails if one is missing:
#
#   deployments/packages/licenses.sh DIRECTORY PACKAGE...
#
# In it: go/ for Go itself, modules/MODULE@VERSION/ for each Go module, lua/, and rocksdb/ with what it bundles.
set -euo pipefail
cd "$(dirname "$0")/../.."
out=$1
shift
shopt -s nullglob nocaseglob

fail() { echo "dist: $1" >&2; exit 1; }

# notices copies the legal texts of one directory to another.
notices() {
  local file
  for file in "$1"/{licen[cs]e,copying,notic[e],patent[s]}*; do
    if [ -f "$file" ] && [[ $file != *.go ]]; then install -D -m 644 -t "$2" "$file"; fi
  done
}

# licensed fails unless a directory has a licence, and names the thing that lacks one.
licensed() {
  local files=("$1"/{licen[cs]e,copying}*)
  [ ${#files[@]} -gt 0 ] || fail "found no licence of $2"
}

# Packages of Go, such as the one that make installs, lack the texts at the top. The libraries that the
# Go project vendors have the same ones.
notices "$(go env GOROOT)/src/vendor/golang.org/x/sys" "$out/go"
notices "$(go env GOROOT)" "$out/go"
licensed "$out/go" "Go in $(go env GOROOT)"

# A part of a module can have a licence of its own, so look in each directory from a package up to its module.
format='{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}{{"\t"}}{{.Dir}}{{"\t"}}{{$.Dir}}{{end}}{{end}}'
packages=$(go list -deps -f "$format" "$@")
declare -A seen
while IFS=$'\t' read -r module top dir; do
  while [[ $dir == "$top"* && -z ${seen[$dir]:-} ]]; do
    seen[$dir]=1
    notices "$dir" "$out/modules/$module${dir#"$top"}"
    dir=${dir%/*}
  done
  licensed "$out/modules/$module" "the Go module $module in $top"
done <<< "$packages"

lua=${LUA_NOTICE:-/usr/share/doc/liblua5.1-0-dev/copyright}
grep -qs 'Copyright.*PUC-Rio' "$lua" ||
  fail "$lua doesn't hold Lua's copyright notice: install liblua5.1-0-dev, or set LUA_NOTICE to a file that does"
install -D -m 644 "$lua" "$out/lua/copyright"

# RocksDB's artifact has no licence texts, so the repository keeps them. Another version may bundle other libraries.
kept=deployments/packages/rocksdb-licenses
version=$(sed -n 's|^ *<version>\([0-9.]*\.[0-9.]*\)</version>|\1|p' deployments/toolchain/rocksdb/pom.xml)
grep -qF "| RocksDB $version |" "$kept/README.md" || fail "$kept isn't for RocksDB $version: see its README.md"
# shellcheck disable=SC2016 # the backquotes are Markdown's
for file in $(grep '^|' "$kept/README.md" | cut -d'|' -f3 | grep -o '`[^`]*`' | tr -d '`') README.md; do
  [ -s "$kept/$file" ] || fail "$kept/$file is missing"
  install -D -m 644 "$kept/$file" "$out/rocksdb/$file"
done
