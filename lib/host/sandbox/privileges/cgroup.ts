/**
 * Creates a cgroup (v2) for each slot, the launcher's place for one app process, for resource limits, OOM
 * detection and clean-up.
 */
import { mkdir, readFile, rmdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { readCgroup, readProc, type Pid } from '../../system/proc.ts'
import { errnoOf } from '../../system/system-errors.ts'
import type { Limits } from './limits.ts'

const mount = '/sys/fs/cgroup'
const controllers = ['memory', 'pids'] as const
/** The child group for this process: a group with children cannot hold processes. */
const leaf = 'upswell'
/** The wrappers that start an app need as many. */
const pidsMin = 4
/** The allocation that fails is not part of a group's peak. */
const fullShare = 0.9

/**
 * Prepares the cgroup that systemd delegated to this unit and moves this process into a leaf of it.
 * Null under cgroup v1, in a container or without delegation.
 */
export async function findDelegatedCgroup(root = mount, pid: Pid = 'self'): Promise<string | null> {
  const own = readCgroup(pid)
  // The root group holds the whole host and must not be modified.
  if (own === null || own === '/') return null
  return await prepareCgroup(join(root, own))
}

/** Enables controllers for child groups; null if that is not permitted. */
export async function prepareCgroup(group: string): Promise<string | null> {
  const offered = (await readCgroupFile(group, 'cgroup.controllers')).trim().split(' ')
  if (!controllers.every((name) => offered.includes(name))) return null
  const on = controllers.map((name) => `+${name}`).join(' ')
  const isDone = await attempt(async () => {
    await mkdir(join(group, leaf), { recursive: true })
    await writeFile(join(group, leaf, 'cgroup.procs'), String(process.pid))
    await writeFile(join(group, 'cgroup.subtree_control'), on)
  })
  return isDone ? group : null
}

/** Creates a slot's group with its limits; null on failure. */
export async function createSlotCgroup(
  group: string,
  slot: string,
  limits: Limits
): Promise<string | null> {
  const folder = join(group, `slot-${slot}`)
  const isDone = await attempt(async () => {
    await mkdir(folder, { recursive: true })
    await writeFile(join(folder, 'memory.max'), formatLimit(limits.memory))
    await writeFile(
      join(folder, 'pids.max'),
      formatLimit(limits.pids && Math.max(limits.pids, pidsMin))
    )
    // An OOM kill takes down the whole app, not one of its processes.
    await writeFile(join(folder, 'memory.oom.group'), '1')
  })
  return isDone ? folder : null
}

/** Whether a cgroup is a slot's or lies below one. */
export function isSlotCgroup(path: string | null): boolean {
  return /\/slot-[ab](\/|$)/.test(path ?? '')
}

/** The host's OOM kill count; 0 if unknown. */
export function machineOomKills(): number {
  return Number(/^oom_kill (\d+)$/m.exec(readProc('vmstat'))?.[1] ?? 0)
}

/**
 * Whose lack of memory made the kernel kill a process of the group; null if it killed none. The
 * counter `oom_kill` includes every such kill, and `oom` only counts the group's own limit.
 */
export async function oomCause(folder: string): Promise<'own' | 'machine' | null> {
  const read = async (name: string): Promise<string> => await readCgroupFile(folder, name)
  const events = await read('memory.events')
  if (!/^oom_kill [1-9]/m.test(events || (await read('memory.oom_control')))) return null
  if (events !== '') return /^oom [1-9]/m.test(events) ? 'own' : 'machine'
  // Containers also run under cgroup v1, where only the peak shows that the limit was reached.
  const peak = Number(await read('memory.max_usage_in_bytes'))
  return peak >= fullShare * Number(await read('memory.limit_in_bytes')) ? 'own' : 'machine'
}

/** Ends every process in the group, also those that left their process group. */
export async function killCgroup(folder: string): Promise<boolean> {
  return await attempt(async () => await writeFile(join(folder, 'cgroup.kill'), '1'))
}

/** Removes the group of a slot once nothing runs in it. */
export async function removeCgroup(folder: string): Promise<boolean> {
  return await attempt(async () => await rmdir(folder))
}

function formatLimit(value: number | null): string {
  return value === null ? 'max' : String(value)
}

/** Empty if unreadable: a group can be removed at any moment, also while its file is open. */
async function readCgroupFile(folder: string, name: string): Promise<string> {
  return await readFile(join(folder, name), 'utf8').catch(() => '')
}

/** Returns false on a system error and throws any other. */
async function attempt(action: () => Promise<unknown>): Promise<boolean> {
  try {
    await action()
    return true
  } catch (error) {
    if (errnoOf(error) === null) throw error
    return false
  }
}
