/**
 * PID 1 of an `unshare` jail. Builds a new root, pivots into it and runs the program without
 * privileges. Everything in the jail dies with it.
 *
 * Arguments: new root folder, `/tmp` size, working folder, `UID:GID` (used under root) and mode.
 * The mode is `root` or `user`; `-watch` allows packet capture and `root-apart` counts processes
 * separately. Then come triples: `place PATH AT`, `link TARGET AT`, `overlay OPTIONS AT`, `net
 * loopback -`, `net everything -`, and `lock - -`, which makes earlier mounts read-only and adds
 * `/tmp`. Last are `--` and the program. No argument is interpolated into the script.
 */
export const setupScript = `
set -eu
umask 022
root=$1 tmp=$2 cwd=$3 who=$4 mode=$5
shift 5
mount -t tmpfs -o nosuid,nodev,mode=0755,size=4m jail "$root"
place() {
  if [ -d "$1" ]; then at=$2; else at=\${2%/*}; fi
  [ -d "$root$at" ] || mkdir -p "$root$at"
  # Never open an existing target: it is a mounted host file.
  [ -e "$root$2" ] || : > "$root$2"
  mount --rbind "$1" "$root$2"
}
# Route every destination to loopback, so that no packet leaves the jail.
net() {
  ip link set lo up
  [ "$1" = everything ] || return 0
  ip route add local 0.0.0.0/0 dev lo
  [ ! -d /proc/sys/net/ipv6 ] || ip -6 route add local ::/0 dev lo
}
# A recursive bind includes submounts, each with its own flags.
lock() {
  table=$(cat /proc/self/mountinfo)
  while read -r _ _ _ _ at options _; do
    case $at in *\\*) at=$(printf %b "$at") ;; esac
    case $at in "$root"/*) mount -o "remount,bind,ro\${options#r?}" "$at" ;; esac
  done <<TABLE
$table
TABLE
}
while [ "$1" != -- ]; do
  case $1 in
  place) place "$2" "$3" ;;
  link)
    mkdir -p "$root\${3%/*}"
    ln -s "$2" "$root$3"
    ;;
  overlay)
    mkdir -p "$root$3"
    mount -t overlay -o "$2" overlay "$root$3"
    ;;
  net) net "$2" ;;
  lock)
    lock
    mkdir -p "$root/tmp"
    mount -t tmpfs -o "nosuid,nodev,mode=1777,size=$tmp" tmp "$root/tmp"
    ;;
  esac
  shift 3
done
shift
mkdir -p "$root/proc" "$root/dev" "$root/.old"
mount -t proc -o nosuid,nodev,noexec proc "$root/proc"
case $mode in *-watch) echo 0 > "$root/proc/sys/net/ipv4/ip_unprivileged_port_start" ;; esac
for name in null zero full random urandom; do
  : > "$root/dev/$name"
  mount --bind "/dev/$name" "$root/dev/$name"
done
ln -s /proc/self/fd "$root/dev/fd"
ln -s fd/0 "$root/dev/stdin"
ln -s fd/1 "$root/dev/stdout"
ln -s fd/2 "$root/dev/stderr"
cd "$root"
pivot_root . .old
umount -l /.old
rmdir /.old
mount -o remount,bind,ro,nosuid,nodev /
cd "$cwd"
case $mode in user | root-apart)
  set -- unshare --user --map-user=65534 --map-group=65534 setpriv --no-new-privs "$@" ;;
esac
case $mode in
root | root-apart) set -- setpriv --reuid="\${who%:*}" --regid="\${who#*:}" --clear-groups \\
  --inh-caps=-all --bounding-set=-all --no-new-privs "$@" ;;
# setfcap is required to map user IDs in a nested user namespace.
user-watch) set -- setpriv --inh-caps=-all,+net_raw,+setfcap --no-new-privs \\
  --bounding-set=-all,+net_raw,+setfcap "$@" ;;
root-watch) set -- setpriv --reuid="\${who%:*}" --regid="\${who#*:}" --clear-groups \\
  --no-new-privs --inh-caps=-all,+net_raw \\
  --ambient-caps=-all,+net_raw --bounding-set=-all,+net_raw "$@" ;;
esac
"$@" && exit 0 || exit $?
`
