/** Builds the `config.json` that the runtime creates a container from. */
import { statSync } from 'node:fs'
import type { Limits } from '../sandbox/privileges/limits.ts'
import { enforceable, isUnified } from './cgroups.ts'
import type { BindMount } from './job.ts'
import { cgroupsPath } from './runtime.ts'
import { seccompProfile } from './seccomp.ts'
import type { ContainerUser } from './image-root.ts'
import {
  basicCapabilities,
  dockerCapabilities,
  type Isolation
} from '../../core/records/image/isolation.ts'

export interface RuntimeOptions {
  readonly id: string
  readonly root: string
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string>>
  readonly workdir: string
  readonly user: ContainerUser
  readonly umask: number
  readonly limits: Limits
  readonly hostname: string
  readonly mounts: readonly BindMount[]
  readonly isolation?: Isolation | undefined
  readonly terminal?: boolean
  /** Whether the image has 32-bit programs. */
  readonly has32Bit?: boolean
}

const systemMounts = [
  ['/proc', 'proc', 'nodev,noexec'],
  ['/sys', 'sysfs', 'nodev,noexec,ro'],
  ['/sys/fs/cgroup', 'cgroup', 'nodev,noexec,ro'],
  ['/dev', 'tmpfs', 'mode=755,size=64m'],
  ['/dev/pts', 'devpts', 'noexec,newinstance,ptmxmode=666,mode=620,gid=5'],
  ['/dev/shm', 'tmpfs', 'nodev,noexec,mode=1777'],
  ['/dev/mqueue', 'mqueue', 'nodev,noexec']
] as const

/** These describe the host, and check only that the reader is root. */
const maskedPaths = [
  ...inFolder('/proc', 'acpi asound interrupts kallsyms kcore key-users keys kmsg kpagecgroup'),
  ...inFolder('/proc', 'kpagecount kpageflags latency_stats pagetypeinfo sched_debug scsi'),
  ...inFolder('/proc', 'slabinfo timer_list vmallocinfo'),
  ...inFolder('/sys', 'devices/virtual/dmi devices/virtual/powercap firmware')
]
const readonlyPaths = inFolder('/proc', 'bus driver dynamic_debug fs irq mtrr sys sysrq-trigger')

export function runtimeConfig(options: RuntimeOptions): object {
  const { id, root, hostname, limits, isolation } = options
  const capabilities = isolation
    ? [...dockerCapabilities, ...isolation.capabilities]
    : basicCapabilities
  const devices = isolation?.devices.map(hostDevice) ?? []
  const shmSize = isolation ? [`size=${isolation.shmBytes}`] : []
  return {
    ociVersion: '1.0.2',
    root: { path: root },
    hostname,
    process: processConfig(
      options,
      capabilities.map((name) => `CAP_${name}`)
    ),
    mounts: [
      ...systemMounts.map(([destination, type, flags]) => ({
        destination,
        type,
        source: type,
        options: ['nosuid', ...flags.split(','), ...(destination === '/dev/shm' ? shmSize : [])]
      })),
      // A mount must follow any that contains it.
      ...options.mounts
        .toSorted((a, b) => a.destination.length - b.destination.length)
        .map(({ source, destination, isWritable }) => ({
          destination,
          type: 'bind',
          source,
          options: ['bind', 'private', 'nosuid', 'nodev', isWritable ? 'rw' : 'ro']
        }))
    ],
    linux: {
      namespaces: [
        ...['cgroup', 'ipc', 'mount', 'pid', 'uts'].map((type) => ({ type })),
        // Named, so that `runc exec` joins it too.
        { type: 'network', path: `/proc/${process.pid}/ns/net` }
      ],
      cgroupsPath: cgroupsPath(id),
      devices,
      resources: resources(enforceable(limits), devices),
      maskedPaths,
      readonlyPaths,
      seccomp: seccompProfile(capabilities, options.has32Bit === true)
    }
  }
}

function processConfig(
  { argv, env, workdir, user, umask, limits, terminal = false }: RuntimeOptions,
  capabilities: readonly string[]
): object {
  const { uid, gid, groups, home } = user
  const held = uid === 0 ? capabilities : []
  const { nofile } = limits
  return {
    terminal,
    args: argv,
    env: Object.entries({ HOME: home, ...env }).map(([name, value]) => `${name}=${value}`),
    cwd: workdir,
    user: { uid, gid, umask, additionalGids: [...new Set([gid, ...groups])] },
    capabilities: { bounding: capabilities, permitted: held, effective: held },
    noNewPrivileges: true,
    rlimits: [
      { type: 'RLIMIT_CORE', soft: 0, hard: 0 },
      ...(nofile === null ? [] : [{ type: 'RLIMIT_NOFILE', soft: nofile, hard: nofile }])
    ]
  }
}

interface Device {
  readonly type: string
  readonly major: number
  readonly minor: number
}

function hostDevice(path: string): Device & Record<string, unknown> {
  const stats = statSync(path)
  const { rdev, mode, uid, gid } = stats
  const numbers = { major: (rdev >>> 8) & 0xfff, minor: (rdev & 0xff) | ((rdev >>> 12) & 0xfff00) }
  return {
    path,
    type: stats.isBlockDevice() ? 'b' : 'c',
    ...numbers,
    fileMode: mode & 0o777,
    uid,
    gid
  }
}

function resources({ memory, pids }: Limits, devices: readonly Device[]): object {
  return {
    // The runtime adds the harmless ones, such as `/dev/null`.
    devices: [
      { allow: false, access: 'rwm' },
      ...devices.map(({ type, major, minor }) => ({
        allow: true,
        type,
        major,
        minor,
        access: 'rwm'
      }))
    ],
    ...(memory !== null && { memory: { limit: memory } }),
    // An OOM kill takes down the whole app, not one of its processes.
    ...(memory !== null && isUnified() && { unified: { 'memory.oom.group': '1' } }),
    ...(pids !== null && { pids: { limit: pids } })
  }
}

function inFolder(folder: string, names: string): readonly string[] {
  return names.split(' ').map((name) => `${folder}/${name}`)
}
