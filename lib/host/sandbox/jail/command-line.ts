/** Builds the `unshare` and `bwrap` command lines that create a jail, a sandbox of Linux namespaces. */
import * as fs from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { codeRangeBytes } from '../../system/code-range.ts'
import { jailUser, type JailJob, type Overlay, type Mount, type SessionJob } from './job.ts'
import { systemPath, type SystemMounts } from './system-mounts.ts'

const nobody = `${jailUser}:${jailUser}`

/** The `UID:GID` that a session runs as under root. */
export function ownerOf({ user }: SessionJob): string {
  return user === undefined ? nobody : `${user.uid}:${user.gid}`
}

const passwd = `root:x:0:0:root:/:/bin/sh\nnobody:x:${jailUser}:${jailUser}:nobody:/tmp:/bin/sh\n`
const group = `nogroup:x:${jailUser}:\n`

/** Signals on descriptor 3 that setup succeeded, then executes the program. */
const begin = 'echo >&3; exec 3>&-; exec "$@"'

export interface JailSetup {
  readonly job: JailJob
  readonly scratch: Scratch
  readonly system: SystemMounts
  readonly isRoot: boolean
  /** Under root: use a user namespace, so that other processes do not count. */
  readonly hasOwnProcessLimit: boolean
}

/** Temporary files that a jail is built from. */
export interface Scratch {
  readonly root: string
  readonly passwd: string
  readonly group: string
}

export async function withScratch<T>(
  run: (scratch: Scratch) => Promise<T>,
  owner = nobody
): Promise<T> {
  const folder = await fs.mkdtemp(`${tmpdir()}/upswell-jail-`)
  const scratch = {
    root: `${folder}/root`,
    passwd: `${folder}/passwd`,
    group: `${folder}/group`
  }
  try {
    await fs.mkdir(scratch.root)
    for (const [file, text] of [
      [scratch.passwd, passwd.replace(nobody, owner)],
      [scratch.group, group]
    ] as const) {
      await fs.writeFile(file, text)
      await fs.chmod(file, 0o644)
    }
    return await run(scratch)
  } finally {
    await fs.rm(folder, { recursive: true, force: true })
  }
}

/** Needs only util-linux. The parent's death kills PID 1, and with it the whole jail. */
export function unshareArgv(setup: JailSetup): readonly string[] {
  const { job, scratch, system, isRoot, hasOwnProcessLimit } = setup
  const mode = !isRoot ? 'user' : hasOwnProcessLimit ? 'root-apart' : 'root'
  const root = [scratch.root, String(job.limits.tmpBytes), job.cwd, nobody, mode]
  return [
    namespaces(isRoot, root),
    system.links.flatMap(({ path, at }) => ['link', path, at]),
    [...system.readOnly, ...identity(scratch), ...job.readOnly].flatMap(mountArgs),
    ['lock', '-', '-'],
    job.writable.flatMap(mountArgs),
    ['--'],
    programArgv(job)
  ].flat()
}

export interface SessionSetup extends Omit<JailSetup, 'job' | 'hasOwnProcessLimit'> {
  readonly job: SessionJob
}

/** Like `unshareArgv`, with loopback and the right to capture its packets. */
export function sessionArgv({ job, scratch, system, isRoot }: SessionSetup): readonly string[] {
  const mode = isRoot ? 'root-watch' : 'user-watch'
  const variables = [...new Map([['PATH', systemPath], ...job.env])]
  // The job's mounts override system files.
  const isOwn = ({ at }: Mount): boolean => !job.readOnly.some((mount) => mount.at === at)
  return [
    namespaces(isRoot, [scratch.root, String(job.tmpBytes), job.cwd, ownerOf(job), mode]),
    ['net', job.network, '-'],
    system.links.flatMap(({ path, at }) => ['link', path, at]),
    [...system.readOnly.filter(isOwn), ...identity(scratch), ...job.readOnly].flatMap(mountArgs),
    ['lock', '-', '-'],
    job.links.flatMap(({ path, at }) => ['link', path, at]),
    job.writable.flatMap(mountArgs),
    job.overlays.flatMap((mount) => ['overlay', overlayOptions(mount, isRoot), mount.at]),
    ['--', 'sh', '-c', begin, 'sh', 'env', '-i'],
    variables.map(([name, value]) => `${name}=${value}`),
    job.argv
  ].flat()
}

function namespaces(isRoot: boolean, setup: readonly string[]): readonly string[] {
  // Root needs no user namespace: the setup script drops all privileges.
  const user = isRoot ? [] : ['--user', '--map-root-user']
  return [
    ['setpriv', '--pdeathsig', 'KILL', 'unshare', ...user],
    ['--mount', '--pid', '--net', '--ipc', '--uts', '--fork', '--kill-child=KILL'],
    ['--propagation', 'private', 'sh', '-c', setupScript, 'sh', ...setup]
  ].flat()
}

function mountArgs({ path, at }: JailJob['readOnly'][number]): readonly string[] {
  return ['place', path, at]
}

/** Uses `user.*` attributes without root, because `trusted.*` is not writable. */
export function overlayOptions(overlay: Omit<Overlay, 'at'>, isRoot: boolean): string {
  const { lower, upper, work } = overlay
  const folders = `lowerdir=${lower},upperdir=${upper},workdir=${work}`
  return isRoot ? folders : `${folders},userxattr`
}

export function bwrapArgv(setup: JailSetup): readonly string[] {
  const { job, scratch, system, isRoot, hasOwnProcessLimit } = setup
  const readOnly = [...system.readOnly, ...identity(scratch), ...job.readOnly]
  const devices = ['null', 'zero', 'full', 'random', 'urandom'].map((name) => `/dev/${name}`)
  const user = ['--unshare-user', '--uid', jailUser, '--gid', jailUser]
  const capabilities = ['CAP_SETUID', 'CAP_SETGID', 'CAP_SETPCAP'].flatMap((cap) => [
    '--cap-add',
    cap
  ])
  const drop = ['setpriv', `--reuid=${jailUser}`, `--regid=${jailUser}`, '--clear-groups']
  return [
    ['bwrap', '--die-with-parent', '--new-session', ...(isRoot ? [] : user)],
    ['--unshare-pid', '--unshare-net', '--unshare-ipc', '--unshare-uts', '--cap-drop', 'ALL'],
    isRoot ? capabilities : [],
    system.links.flatMap(({ path, at }) => ['--symlink', path, at]),
    foldersAbove([...readOnly, ...job.writable]).flatMap((at) => openFolder(at)),
    readOnly.flatMap(({ path, at }) => ['--ro-bind', path, at]),
    ['--proc', '/proc', ...openFolder('/dev')],
    devices.flatMap((path) => ['--dev-bind', path, path]),
    ['--symlink', '/proc/self/fd', '/dev/fd'],
    ['stdin', 'stdout', 'stderr'].flatMap((name, fd) => ['--symlink', `fd/${fd}`, `/dev/${name}`]),
    ['--size', String(job.limits.tmpBytes), '--perms', '1777', '--tmpfs', '/tmp'],
    job.writable.flatMap(({ path, at }) => ['--bind', path, at]),
    ['--remount-ro', '/', '--chdir', isRoot ? '/' : job.cwd, '--'],
    isRoot ? [...drop, '--inh-caps=-all', '--bounding-set=-all'] : [],
    isRoot && hasOwnProcessLimit ? userNamespaceArgv : [],
    isRoot ? chdirArgv(job.cwd) : [],
    programArgv(job)
  ].flat()
}

/** Keeps the user but enters a new user namespace. */
const userNamespaceArgv = [
  'unshare',
  '--user',
  `--map-user=${jailUser}`,
  `--map-group=${jailUser}`,
  'setpriv',
  '--no-new-privs'
]

/** Root without capabilities cannot enter the jail user's folders, so `cd` runs last. */
function chdirArgv(folder: string): readonly string[] {
  return ['sh', '-c', 'cd "$1" && shift && exec "$@"', 'sh', folder]
}

function openFolder(at: string): readonly string[] {
  return ['--perms', '0755', '--dir', at]
}

/** Bubblewrap would create these parents accessible only to its own user. */
function foldersAbove(mounts: JailJob['readOnly']): readonly string[] {
  const folders = new Set<string>()
  for (const { at } of mounts) {
    const parts = at.split('/').slice(1, -1)
    for (let count = 1; count <= parts.length; count++) {
      folders.add(`/${parts.slice(0, count).join('/')}`)
    }
  }
  return [...folders].toSorted()
}

/** Minimal user and group databases. */
function identity(scratch: Scratch): JailJob['readOnly'] {
  return [
    { path: scratch.passwd, at: '/etc/passwd' },
    { path: scratch.group, at: '/etc/group' }
  ]
}

/** Limits, then an empty environment, then the program. */
function programArgv({ argv, env, limits }: JailJob): readonly string[] {
  const fullEnv = new Map([['PATH', systemPath], ...env])
  const variables = [...fullEnv].map(([name, value]) => `${name}=${value}`)
  const dataBytes = limits.memoryBytes + codeRangeBytes('self')
  return [
    ['prlimit', `--nproc=${limits.processes}`, `--data=${dataBytes}`],
    [`--fsize=${limits.fileBytes}`, '--core=0', 'sh', '-c', begin, 'sh', 'env', '-i'],
    variables,
    argv
  ].flat()
}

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
const setupScript = `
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
