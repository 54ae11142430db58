#!/usr/bin/env bash
# Boots Debian with systemd when standard input ends, and again after each reboot. The caller gives it namespaces and
# a cgroup of its own, so its processes and mounts end with it.
#
#   machine.sh IMAGE DIRECTORY [OPTION]...    IMAGE stays unchanged. The options are for systemd-nspawn
set -euo pipefail
[ $$ = 1 ] || { echo "machine.sh needs namespaces of its own" >&2; exit 2; }
image=$1 dir=$2
shift 2
umask 022
read -r || true

mount -t proc proc /proc
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs tmpfs /run
# In memory, the programs don't hold up other tests' disk writes, and a full disk of the host is no finding of a node.
mount -t tmpfs -o size=6g disk "$dir"
mkdir "$dir"/{changes,work,root}
mount -t overlay -o "lowerdir=$image,upperdir=$dir/changes,workdir=$dir/work" root "$dir/root"

rebooted=133
until systemd-nspawn --quiet --boot --directory "$dir/root" --machine host --register=no --keep-unit \
  --console=read-only --link-journal=no --resolv-conf=off --timezone=off --rlimit="NOFILE=1024:$(ulimit -Hn)" "$@"; do
  [ $? = $rebooted ]
done
