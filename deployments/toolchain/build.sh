#!/usr/bin/env bash
# Builds commands into a folder, and shows how far it is:
#
#   deployments/toolchain/build.sh bin -ldflags '-s -w'                 what follows the folder is for go build
#   COMMANDS=./cli/zankv deployments/toolchain/build.sh bin             only this one; without COMMANDS, all
#   deployments/toolchain/build.sh --list                               print the commands' packages, and build nothing
#
# `make build` runs it, with the variables by which the compiler finds RocksDB.
set -euo pipefail
cd "$(dirname "$0")/../.."

folder=$1
shift
commands=${COMMANDS:-$(go list -f '{{if eq .Name "main"}}{{.ImportPath}}{{end}}' ./cli/... | sed -E '/\/(internal|test)\//d')}
[ -n "$commands" ] || { echo "no commands under cli/" >&2; exit 1; }
[ "$folder" != --list ] || { echo "$commands"; exit; }

# progress counts the names of packages, which go build -v prints as it comes to them, and lets everything else through.
progress() {
  local line built=0
  while IFS= read -r line; do
    if [[ ! $line =~ ^[A-Za-z0-9_./-]+$ ]]; then
      printf '%s\n' "$line"
    elif built=$((built + 1)); [ -t 2 ]; then
      printf '\r\033[Kbuilding: %d packages, %s' "$built" "${line:0:50}"
    elif [ $((built % 50)) = 0 ]; then
      echo "building: $built packages"
    fi
  done
  if [ "$built" != 0 ] && [ -t 2 ]; then
    printf '\r\033[K'
  fi
}

mkdir -p "$folder"
# With fewer garbage collections the compiler takes a fifth less time.
# shellcheck disable=SC2086 # a word for each command
GOGC=400 go build -v -o "$folder/" "$@" $commands 2>&1 | progress >&2
