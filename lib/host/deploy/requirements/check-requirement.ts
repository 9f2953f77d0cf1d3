import { isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { unreachable } from '../../../core/base/assert.ts'
import type { AppUser } from '../../sandbox/privileges/app-user.ts'
import { runningPid } from '../../launcher/process/pid-files.ts'
import {
  listPids,
  readDescriptorTargets,
  readListeners,
  readProc,
  readStat
} from '../../system/proc.ts'
import { checkAccess, checkExecMount, checkExists, checkSpace } from './check-paths.ts'
import { checkLibrary, checkProgram } from './check-programs.ts'
import type { CommonRequirement, HostFault, RequirementOf } from './requirement.ts'

interface CheckContext {
  /** The app user; null for the daemon's own. */
  readonly user: AppUser | null
  /** The home's `run` folder. */
  readonly run: string
}

/** Inspects the host without changing it. Null means that the host is not at fault. */
export async function checkRequirement(
  requirement: CommonRequirement,
  { user: appUser, run }: CheckContext
): Promise<HostFault | null> {
  const user = 'by' in requirement && requirement.by === 'daemon' ? null : appUser
  switch (requirement.kind) {
    case 'program':
      return await checkProgram(requirement, user)
    case 'library':
      return await checkLibrary(requirement)
    case 'exec-mount':
      return await checkExecMount(requirement)
    case 'exists':
      return await checkExists(requirement)
    case 'access':
      return await checkAccess(requirement, user)
    case 'space':
      return await checkSpace(requirement)
    case 'port':
      return checkPort(requirement, run)
    case 'low-port':
      return checkLowPort(requirement, user?.uid ?? process.getuid?.() ?? 0)
    case 'address':
      return checkAddress(requirement)
    default:
      return unreachable(requirement)
  }
}

/**
 * A port that the launcher or another version of the app holds is no fault of the host: the release
 * ignores the port it was given, or cannot overlap. Without `/proc`, no fault is found.
 */
function checkPort(requirement: RequirementOf<'port'>, run: string): HostFault | null {
  const sockets = listenersOn(requirement)
  const own = sockets.length === 0 ? null : ownDescriptors(run)
  if (own === null || sockets.every((socket) => own.has(socket))) return null
  return {
    reason: 'port',
    text: `port ${requirement.port} is in use by another program`,
    remedy: `stop that program; to find it, run: ss -ltnp sport = :${requirement.port}`,
    requirement
  }
}

function checkLowPort(requirement: RequirementOf<'low-port'>, uid: number): HostFault | null {
  const { port } = requirement
  const first = Number(readProc('sys/net/ipv4/ip_unprivileged_port_start'))
  if (uid === 0 || port === 0 || port >= first) return null
  return {
    reason: 'denied',
    text: `only root may listen on port ${port}`,
    remedy: `use another port, or run: sysctl net.ipv4.ip_unprivileged_port_start=${port}`,
    requirement
  }
}

function checkAddress(requirement: RequirementOf<'address'>): HostFault | null {
  const { host } = requirement
  if (!isIPv4(host) || host === '0.0.0.0' || host.startsWith('127.')) return null
  const assigned = Object.values(networkInterfaces()).flat()
  if (assigned.some((entry) => entry?.address === host)) return null
  const text = `this machine does not have the address ${host}`
  return { reason: 'port', text, remedy: 'assign it, or listen on another one', requirement }
}

/** The conflicting sockets, named as in `/proc/PID/fd`. */
function listenersOn({ host, port }: RequirementOf<'port'>): readonly string[] {
  const bytes = isIPv4(host) && host !== '0.0.0.0' ? host.split('.').map(Number) : []
  const wanted = Buffer.from(bytes).toString('hex')
  return readListeners()
    .filter((listener) => listener.port === port)
    .filter(({ address }) => address.endsWith(wanted) || /^0+$/.test(address))
    .map(({ socket }) => socket)
}

/** The open files of the launcher, its proxy and the app; null if they cannot be listed. */
function ownDescriptors(run: string): ReadonlySet<string> | null {
  const launcher = runningPid(run, 'launcher.pid')
  const groups = ['a', 'b', 'p'].map((name) => runningPid(join(run, 'pids'), name))
  const targets = new Set<string>()
  for (const pid of listPids()) {
    const group = readStat(pid)?.group ?? 0
    if (![launcher, ...groups].includes(pid) && !groups.includes(group)) continue
    const open = readDescriptorTargets(pid)
    if (open === null) return null
    for (const target of open) targets.add(target)
  }
  return targets
}
