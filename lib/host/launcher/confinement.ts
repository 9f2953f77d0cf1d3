import {
  removeCgroup,
  killCgroup,
  machineOomKills,
  oomKills,
  createSlotCgroup
} from '../sandbox/privileges/cgroup.ts'
import { hasAccount } from '../sandbox/privileges/app-user.ts'
import {
  defaultUmask,
  dropPrivileges,
  detectConfinement,
  execErrno
} from '../sandbox/privileges/drop.ts'
import { noLimits, type ConfinementSupport } from '../sandbox/privileges/limits.ts'
import { newProcessTag } from '../system/process-tag.ts'
import type { LaunchConfig, SpawnOrder } from './types.ts'
import type { ConfinedCommand } from './start-process.ts'

/** Starts apps with minimal privileges and tracks their cgroups. */
export class Confinement {
  readonly #user: LaunchConfig['user']
  readonly #groups = new Map<string, string>()
  #support: ConfinementSupport | null = null
  #machineKills = 0

  constructor(user: LaunchConfig['user']) {
    this.#user = user
  }

  /** Detects the available tools. Must be called first. */
  async init(): Promise<void> {
    this.#support = await detectConfinement()
    this.#machineKills = machineOomKills()
  }

  /** Returns a function that confines a command, or an errno if the program is missing. */
  async confine(
    slot: string,
    order: SpawnOrder
  ): Promise<((argv: readonly string[]) => ConfinedCommand) | string> {
    const support = this.#support
    if (support === null) throw new Error('confinement is not initialized')
    const [program = ''] = order.argv
    const path = order.env['PATH'] ?? ''
    const errno = await execErrno(program, { cwd: order.cwd, path })
    if (errno !== null) return errno
    const limits = order.limits ?? noLimits
    const group =
      support.cgroup === null ? null : await createSlotCgroup(support.cgroup, slot, limits)
    if (group === null) this.#groups.delete(slot)
    else this.#groups.set(slot, group)
    const user = this.#user ?? null
    const { umask = defaultUmask } = order
    const tag = newProcessTag()
    const options = { user, limits, group, umask, tag, initGroups: await hasAccount(user) }
    return (argv) => ({ ...dropPrivileges(argv, options, support), tag })
  }

  /** Whether an OOM kill hit the slot, from its own limit or from the host. */
  async oom(slot: string, signal: string | null): Promise<'own' | 'machine' | null> {
    const group = this.#groups.get(slot)
    if (group !== undefined && (await oomKills(group)) > 0) return 'own'
    const before = this.#machineKills
    this.#machineKills = machineOomKills()
    return signal === 'SIGKILL' && this.#machineKills > before ? 'machine' : null
  }

  /** Kills the processes left in a slot's cgroup. */
  async sweep(slot: string): Promise<void> {
    const group = this.#groups.get(slot)
    if (group === undefined) return
    await killCgroup(group)
    if (await removeCgroup(group)) this.#groups.delete(slot)
  }
}
