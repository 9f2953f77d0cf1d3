/**
 * Starts app processes with minimal privileges, in a cgroup or a container, detects out-of-memory kills, and
 * removes what they leave behind. A slot names the launcher's place for a process, such as `a` or `b`.
 */

import { join } from 'node:path'
import { isOtaError } from '../../../core/base/errors.ts'
import type { Log } from '../../../core/base/ports.ts'
import { containerCommand } from '../../container/helper.ts'
import { containerOomCause, removeAbandoned, removeContainer } from '../../container/remove.ts'
import { hasAccount } from '../../sandbox/privileges/app-user.ts'
import {
  createSlotCgroup,
  killCgroup,
  machineOomKills,
  oomCause,
  removeCgroup
} from '../../sandbox/privileges/cgroup.ts'
import {
  defaultUmask,
  detectConfinement,
  dropPrivileges,
  execErrno
} from '../../sandbox/privileges/drop.ts'
import { noLimits, type ConfinementSupport } from '../../sandbox/privileges/limits.ts'
import {
  isDiskMissing,
  isLiveReplaced,
  lacksMovedState,
  readDiskRecord
} from '../../system/persist-disk.ts'
import { newProcessTag } from '../../system/process-tag.ts'
import { isSystemError } from '../../system/system-errors.ts'
import type { ContainerOrder, LaunchConfig, SpawnOrder } from '../types.ts'
import type { Confine } from './start.ts'

const missingDiskErrno = 'ENODEV'

export class Confinement {
  readonly #home: string
  readonly #user: LaunchConfig['user']
  readonly #log: Log
  /** The slots that have a container to remove. */
  readonly #containers = new Set<string>()
  readonly #groups = new Map<string, string>()
  #support: ConfinementSupport | null = null
  #machineKills = 0

  constructor({ home, user }: Pick<LaunchConfig, 'home' | 'user'>, log: Log) {
    this.#home = home
    this.#user = user
    this.#log = log
  }

  /** Detects the available tools and removes what a crash left of containers. Must be called first. */
  async init(): Promise<void> {
    this.#support = await detectConfinement()
    this.#machineKills = machineOomKills()
    // A starter whose PID file was lost has not been stopped.
    await this.#tryToRemove(removeAbandoned(this.#home, ['a', 'b']))
  }

  /** Returns a function that confines a command, or an errno if the program or its disk is missing. */
  async confine(slot: string, order: SpawnOrder): Promise<Confine | string> {
    const support = this.#support
    if (support === null) throw new Error('confinement is not initialized')
    // The launcher also starts and restarts processes without the daemon.
    const state = join(this.#home, 'state')
    if (isLiveReplaced(state, order.gen) || lacksMovedState(state, order.gen))
      return missingDiskErrno
    const { container } = order
    if (container !== undefined) return this.#contain(slot, { ...order, container }, support)
    this.#containers.delete(slot)
    const disk = readDiskRecord(this.#home)
    if (disk?.releases.includes(order.release) && (await isDiskMissing(this.#home, disk)))
      return missingDiskErrno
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
    return (argv, { env }, prefix) => ({
      ...dropPrivileges([...prefix, ...argv], { ...options, env }, support),
      tag
    })
  }

  /** Only the starter, which is part of this package, runs as root. runc confines the app. */
  #contain(
    name: string,
    order: SpawnOrder & { readonly container: ContainerOrder },
    support: ConfinementSupport
  ): Confine | string {
    if (!support.isRoot) return 'EPERM'
    const { release, gen, limits = noLimits, umask = defaultUmask } = order
    const { argv: _, ...image } = order.container
    const home = this.#home
    const state = join(home, 'state', gen)
    const configGroup = this.#user?.gid ?? null
    const job = { home, name, release, image, state, limits, umask, configGroup }
    const tag = newProcessTag()
    this.#containers.add(name)
    return (argv, { env, descriptors }, prefix) => {
      const starter = containerCommand({ ...job, descriptors, isApp: true }, argv, env)
      const options = { user: null, limits: noLimits, tag }
      const command = dropPrivileges([...prefix, ...starter.argv], options, support)
      return { argv: command.argv, env: starter.env, tag }
    }
  }

  /** Whether an OOM kill hit the slot, from its own limit or from the host. */
  async oom(slot: string, signal: string | null): Promise<'own' | 'machine' | null> {
    const group = this.#groups.get(slot)
    const cause = this.#containers.has(slot)
      ? await containerOomCause({ home: this.#home, name: slot })
      : group && (await oomCause(group))
    const before = this.#machineKills
    this.#machineKills = machineOomKills()
    if (cause) return cause
    return signal === 'SIGKILL' && this.#machineKills > before ? 'machine' : null
  }

  /** Kills the processes left in a slot's cgroup or container. */
  async sweep(slot: string): Promise<void> {
    if (this.#containers.has(slot)) {
      await this.#tryToRemove(removeContainer({ home: this.#home, name: slot }))
    }
    const group = this.#groups.get(slot)
    if (group === undefined) return
    await killCgroup(group)
    if (await removeCgroup(group)) this.#groups.delete(slot)
  }

  /** The next container of the same name tries again, and does not start unless that works. */
  async #tryToRemove(removal: Promise<void>): Promise<void> {
    try {
      await removal
    } catch (error) {
      if (!isOtaError(error) && !isSystemError(error)) throw error
      this.#log('container-not-removed', { message: error.message })
    }
  }
}
