#!/usr/bin/env bash
# Makes an empty machine in a directory, prints "ready", and keeps it until standard input ends. The caller gives it
# namespaces of its own, so its processes and mounts end with it.
#
#   machine.sh ROOT NAME [DIRECTORY:PLACE]...    each DIRECTORY is mounted at PLACE in the machine
set -euo pipefail
[ $$ = 1 ] || { echo "machine.sh needs namespaces of its own" >&2; exit 2; }
root=$1 name=$2
shift 2
umask 022
PATH=$PATH:/usr/sbin # for chroot

mount --bind "$root" "$root"
cd "$root"
chmod 755 .
mkdir -p usr dev proc sys etc/{alternatives,ssl} root run tmp var/{lib,log,cache}
chmod 1777 tmp
for dir in usr dev proc sys etc/alternatives etc/ssl; do mount --rbind "/$dir" "$dir"; done
mount -o remount,bind,ro "$root/usr"
# In memory, the programs don't hold up other tests' disk writes, and a full disk of the host is no finding of a node.
for dir in usr/local var/lib; do mount -t tmpfs -o size=4g,mode=755 machine "$dir"; done
for dir in bin sbin lib lib64; do ln -s "usr/$dir" "$dir"; done
for volume in "$@"; do
  mkdir -p ".${volume#*:}"
  mount --bind "${volume%%:*}" ".${volume#*:}"
done

echo 'root:x:0:0::/root:/bin/bash' > etc/passwd
echo 'root:x:0:' > etc/group
echo 'hosts: files' > etc/nsswitch.conf
echo '127.0.0.1 localhost' > etc/hosts
# A user other than root has only one id here. Then zankv is a second name for it.
if [ "$(awk '{print $3; exit}' /proc/self/uid_map)" = 1 ]; then
  echo 'zankv:x:0:0::/var/lib/zankv:/usr/sbin/nologin' >> etc/passwd
  echo 'zankv:x:0:' >> etc/group
fi
hostname "$name"
exec chroot . bash -c 'echo ready; read -r || true'
