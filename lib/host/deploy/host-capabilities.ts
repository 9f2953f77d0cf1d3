/** Detects the isolation and copy features that this host supports. */
import * as fs from 'node:fs/promises'
import { canBind } from '../launcher/sockets/listening.ts'
import { canMonitorEgress } from '../sandbox/egress/probe.ts'
import { canOverlay, canReflink } from './snapshot/filesystem-support.ts'
import { findJail, type Jail } from '../sandbox/jail/jail.ts'
import { findProgram, systemPath } from '../sandbox/jail/system-mounts.ts'
import { readCgroup, readProc } from '../system/proc.ts'
import { outputOf } from '../system/run-bounded.ts'
import { isAccessible } from '../system/files.ts'

/** The index of a name is its bit number in reports. */
const capabilityNames = [
  'userns',
  'netns',
  'mountns',
  'pidns',
  'bwrap',
  'landlock',
  'seccomp',
  'cgroup2',
  'reflink',
  'overlay-userns',
  'notify-socket',
  'netwatch-full',
  'netwatch-count',
  'separate-uid',
  'fd-passing',
  'build'
] as const

export type CapabilityName = (typeof capabilityNames)[number]

export interface Capabilities {
  /** Bit n is set for name n. */
  readonly bits: number
  readonly has: Readonly<Record<CapabilityName, boolean>>
  /** The jail that a shadow is put into; null: none, with the reason in `why`. */
  readonly jail: Jail | null
  readonly why: string
}

export interface ProbeOptions {
  /** The folder for state copies, whose file system decides reflink and overlay support. */
  readonly folder: string
  /** Program search path. */
  readonly path?: string
}

const probeMs = 10_000

/**
 * Tries each feature once, in about a second in total. Being installed is not enough: containers
 * and hardened kernels often forbid use.
 */
export async function probeCapabilities({
  folder,
  path = systemPath
}: ProbeOptions): Promise<Capabilities> {
  const isRoot = process.getuid?.() === 0
  const user = isRoot ? [] : ['--user', '--map-root-user']
  const can = async (...argv: readonly string[]): Promise<boolean> =>
    (await outputOf(argv, { env: { PATH: path }, timeout: probeMs })) !== null
  const found = await findJail({ kinds: ['unshare'], path })
  const jail = found.tag === 'jail' ? found.jail : null
  const canMonitor = async (mode: 'full' | 'count'): Promise<boolean> =>
    jail !== null && (await canMonitorEgress(jail, mode))
  // Each of these starts Node in a sandbox, which takes longer than all other probes.
  const [canMonitorFully, canCount] = await Promise.all([canMonitor('full'), canMonitor('count')])
  const has = {
    userns: await can('unshare', '--user', '--map-root-user', 'true'),
    netns: await can('unshare', ...user, '--net', 'true'),
    mountns: await can('unshare', ...user, '--mount', 'true'),
    pidns: await can('unshare', ...user, '--pid', '--fork', 'true'),
    bwrap: await can('bwrap', '--unshare-all', '--ro-bind', '/', '/', 'true'),
    landlock: await fileMatches('/sys/kernel/security/lsm', /(?:^|,)landlock(?:,|$)/),
    seccomp: /\bkill_process\b/.test(readProc('sys/kernel/seccomp/actions_avail')),
    cgroup2: await hasCgroup2(),
    reflink: await canReflink(folder, folder),
    'overlay-userns': await canOverlay(folder, path),
    'notify-socket': false,
    'netwatch-full': canMonitorFully,
    'netwatch-count': canCount,
    'separate-uid': isRoot && (await can('setpriv', '--reuid=65534', '--clear-groups', 'true')),
    'fd-passing': canBind(),
    build: jail !== null && (await findProgram('git', path)) !== null
  }
  const bits = capabilityNames.reduce((sum, name, bit) => sum + (has[name] ? 2 ** bit : 0), 0)
  return { bits, has, jail, why: found.tag === 'none' ? found.why : '' }
}

async function fileMatches(path: string, pattern: RegExp): Promise<boolean> {
  return pattern.test(await fs.readFile(path, 'utf8').catch(() => ''))
}

/** Whether this process may create child groups under cgroup v2. */
async function hasCgroup2(): Promise<boolean> {
  const group = readCgroup('self')
  if (group === null) return false
  const folder = `/sys/fs/cgroup${group}`
  if (!(await fileMatches(`${folder}/cgroup.controllers`, /\bmemory\b/))) return false
  return await isAccessible(folder, fs.constants.W_OK)
}
