/** Compares the limits of a release with those that its processes get on this machine. */
import type { PartFault } from '../../../core/records/node-faults.ts'
import type { AppUser } from '../../sandbox/privileges/app-user.ts'
import { detectConfinement } from '../../sandbox/privileges/drop.ts'
import { enforcedLimits, type Limits, type LimitsView } from '../../sandbox/privileges/limits.ts'
import { managesCgroup } from '../../system/proc.ts'
import type { Program } from '../runner/runner.ts'
import { selectedProcesses } from '../spec/processes.ts'
import type { RunSpec } from '../spec/runspec-format.ts'

interface Confined {
  readonly user: AppUser | null
  readonly program: Program | undefined
}

/** The daemon has the launcher's limits and tools, which do not change while it runs. */
let support: ReturnType<typeof detectConfinement> | null = null

export async function appliedLimits(
  limits: Limits,
  { user, program }: Confined
): Promise<LimitsView> {
  const found = await (support ??= detectConfinement({ readOnly: true }))
  // Only whether there is a group matters here.
  const cgroup = program?.enforceable !== undefined || managesCgroup(process.ppid) ? '' : null
  return enforcedLimits(program?.enforceable?.(limits) ?? limits, { ...found, cgroup }, user)
}

/** One fault for each limit that one of the release's processes does not get. */
export async function unmetLimits(
  spec: RunSpec,
  confined: Confined
): Promise<readonly PartFault[]> {
  const faults: PartFault[] = []
  for (const part of ['nofile', 'memory', 'pids'] as const) {
    const asked = [spec, ...selectedProcesses(spec)].flatMap(({ limits }) => limits[part] ?? [])
    if (asked.length === 0) continue
    const number = Math.max(...asked)
    const { value } = (await appliedLimits({ ...spec.limits, [part]: number }, confined))[part]
    if (value !== number) faults.push({ part, number, code: String(value ?? 'UNSUPPORTED') })
  }
  return faults
}
