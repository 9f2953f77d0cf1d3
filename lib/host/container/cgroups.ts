/** What the host's cgroups, of version 1 or 2, offer a container. */
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Limits } from '../sandbox/privileges/limits.ts'
import { readOrNull, unlessUnreadable } from '../system/files.ts'

const mount = '/sys/fs/cgroup'
const controllersFile = join(mount, 'cgroup.controllers')

/** Each is named after the limit that it enforces. */
type Controller = 'memory' | 'pids'

export function isUnified(): boolean {
  return existsSync(controllersFile)
}

/** The folders that the cgroup at `path` can have. */
export function cgroupFolders(path: string): readonly string[] {
  const hierarchies = isUnified() ? [''] : (unlessUnreadable(() => readdirSync(mount)) ?? [])
  return hierarchies.map((name) => join(mount, name, path))
}

/** The limits that are set, but whose controller the kernel lacks, as Raspberry Pi OS does for memory. */
function unenforceable(limits: Limits): readonly Controller[] {
  const unified = readOrNull(controllersFile)?.toString().split(/\s/)
  const has = (name: Controller): boolean =>
    unified?.includes(name) ?? existsSync(join(mount, name, 'cgroup.procs'))
  return (['memory', 'pids'] as const).filter((name) => limits[name] !== null && !has(name))
}

/** As under Docker, a container runs without the others. */
export function enforceable(limits: Limits): Limits {
  return { ...limits, ...Object.fromEntries(unenforceable(limits).map((name) => [name, null])) }
}

/** Null if every limit is enforced. */
export function limitsWarning(
  limits: Limits
): { readonly text: string; readonly remedy: string } | null {
  const names = unenforceable(limits)
  if (names.length === 0) return null
  const options = names.map((name) => `cgroup_enable=${name}`).join(' ')
  return {
    text: `the container runs without its ${names.join(' and ')} limit, since this host has no cgroup for that`,
    remedy: `add ${options} to the kernel's command line, and reboot`
  }
}
