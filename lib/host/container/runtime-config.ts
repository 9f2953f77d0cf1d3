/** Builds the `config.json` that runc creates a container from. */
import { existsSync } from 'node:fs'
import type { Limits } from '../sandbox/privileges/limits.ts'
import type { BindMount } from './job.ts'
import { seccompProfile } from './seccomp.ts'
import type { ContainerUser } from './user.ts'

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
}

/** What an entrypoint needs to hand files to another user, become that user and signal it. */
const capabilities = [
  'CAP_CHOWN',
  'CAP_DAC_OVERRIDE',
  'CAP_FOWNER',
  'CAP_KILL',
  'CAP_NET_BIND_SERVICE',
  'CAP_SETGID',
  'CAP_SETPCAP',
  'CAP_SETUID'
]

const systemMounts = [
  ['/proc', 'proc', 'nodev,noexec'],
  ['/sys', 'sysfs', 'nodev,noexec,ro'],
  ['/sys/fs/cgroup', 'cgroup', 'nodev,noexec,ro'],
  ['/dev', 'tmpfs', 'mode=755,size=1m'],
  ['/dev/pts', 'devpts', 'noexec,newinstance,ptmxmode=666,mode=620'],
  // Its size is left to the memory limit, as for a process.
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
  const { id, root, hostname, limits } = options
  return {
    ociVersion: '1.0.2',
    root: { path: root },
    hostname,
    process: processConfig(options),
    mounts: [
      ...systemMounts.map(([destination, type, flags]) => ({
        destination,
        type,
        source: type,
        options: ['nosuid', ...flags.split(',')]
      })),
      ...options.mounts.map(({ source, destination, isWritable }) => ({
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
      // Relative, so that the container stays inside the node's systemd unit.
      cgroupsPath: id,
      resources: resources(limits),
      maskedPaths,
      readonlyPaths,
      seccomp: seccompProfile()
    }
  }
}

function processConfig({ argv, env, workdir, user, umask, limits }: RuntimeOptions): object {
  const { uid, gid, groups, home } = user
  const held = uid === 0 ? capabilities : []
  const { nofile } = limits
  return {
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

function resources({ memory, pids }: Limits): object {
  const isUnified = existsSync('/sys/fs/cgroup/cgroup.controllers')
  return {
    // runc adds the harmless ones, such as `/dev/null`.
    devices: [{ allow: false, access: 'rwm' }],
    ...(memory !== null && { memory: { limit: memory } }),
    // An OOM kill takes down the whole app, not one of its processes.
    ...(memory !== null && isUnified && { unified: { 'memory.oom.group': '1' } }),
    ...(pids !== null && { pids: { limit: pids } })
  }
}

function inFolder(folder: string, names: string): readonly string[] {
  return names.split(' ').map((name) => `${folder}/${name}`)
}
