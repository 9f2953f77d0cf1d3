/**
 * Migrates an app's data to a new release's schema, or back, with the release's hooks in a jail (sandbox).
 * The result is a new generation, a separate folder of data. `rehearse` tries it on a copy before the
 * install.
 */

import { mkdir, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { isOtaError, orNull } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { Reason } from '../../../core/cutover/failure-reasons.ts'
import type { Pair, Pointer } from '../../../core/records/current-pointer.ts'
import type { Jail, JailLookup } from '../../sandbox/jail/jail.ts'
import { onDisk } from '../../system/system-errors.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import { journalReasonOf } from '../diagnostics/journal-reason.ts'
import type { Home } from '../home/home.ts'
import { firstDifference } from '../home/walk.ts'
import { readInstallation, type HomeContext } from '../spec/installation.ts'
import { readOtaJson, type LocalApp } from '../spec/runspec.ts'
import type { HookOutcome } from './jailed-hook.ts'
import { runLocalHook } from './local-hook.ts'
import type { OperatorHooks } from './operator-hooks.ts'
import {
  runTransition,
  type InstalledVersion,
  type StateTransition,
  type TransitionDeps,
  type TransitionResult
} from './transition.ts'

export type StateCommand = Extract<Command, { tag: 'migrate' | 'down' }>

export interface MigratorDeps extends HomeContext, Pick<TransitionDeps, 'sandboxOf'> {
  readonly failures?: FailureRecorder
  readonly local: () => LocalApp
  /** Replaces the plain run of `hooks.before`, and remembers a retry code. */
  readonly hooks?: Pick<OperatorHooks, 'beforeMigration'>
  /** Called for each job, since a jail may become available later. */
  readonly jail: () => Promise<JailLookup>
  /** Hashes an installed tree again. Returns the failure reason, or null. */
  readonly verify: (release: string) => Promise<Reason | null>
}

interface MigrationRequest {
  readonly op: number
  readonly release: string
  readonly from: Pair
}

type Direction = Pick<StateTransition, 'down' | 'before' | 'after'>

/** It never modifies the generation that is in use. */
export class Migrator {
  readonly #deps: MigratorDeps

  constructor(deps: MigratorDeps) {
    this.#deps = deps
  }

  /** The state must not be in use. A repeated command starts over. */
  async perform(command: StateCommand): Promise<Event> {
    const { op } = command
    try {
      const result = await (command.tag === 'migrate'
        ? this.#migrate(command)
        : this.#down(command))
      if (result.tag === 'failed') await this.#deps.home.discardGens(op)
      return result
    } catch (error) {
      const reason = this.#recordFailure(error, command.release)
      await this.#deps.home.discardGens(op)
      return { tag: 'failed', op, reason }
    }
  }

  /**
   * Runs the transition twice on a private copy. The results must be identical, or the pre-install check
   * would not predict the real run. Any output is left in `home.rehearsed(op)`.
   */
  async rehearse(op: number, release: string, from: Pair | null, copy: string): Promise<Event> {
    if (from === null) return { tag: 'rehearsed', op }
    try {
      return await this.#rehearse({ op, release, from }, copy)
    } catch (error) {
      return { tag: 'failed', op, reason: this.#recordFailure(error, release) }
    }
  }

  /** Records an expected failure and returns its reason; rethrows any other error. */
  #recordFailure(error: unknown, release: string): Reason {
    const reason = journalReasonOf(error)
    if (reason === null) throw error
    const message = isOtaError(error) ? error.message : ''
    this.#deps.log('state-not-moved', { reason, text: message })
    this.#deps.failures?.record({ release, source: 'install', message })
    return reason
  }

  async #rehearse({ op, release, from }: MigrationRequest, copy: string): Promise<Event> {
    const rehearsed = { tag: 'rehearsed', op } as const
    const eventOf = (end: Exclude<TransitionResult, { tag: 'done' }>): Event =>
      end.tag === 'retry' ? { tag: 'retry-later', op } : { tag: 'failed', op, reason: end.reason }
    const [before, after] = [await this.#version(from.release), await this.#version(release)]
    const migrates = needsMigration(before, after)
    if (!migrates && after.ota.check === null) return rehearsed
    const jail = await this.#jail()
    if (jail === null) return { tag: 'unavailable', op, what: 'rehearse' }
    const damage = await this.#deps.verify(release)
    if (damage !== null) return { tag: 'failed', op, reason: damage }
    const startMs = this.#deps.clock.steadyMs()
    const made = this.#deps.home.rehearsed(op)
    const scratch = this.#deps.home.stateWork(op)
    const transition = { down: false, before, after, old: copy, scratch }
    const result = await this.#runTransition(jail, release, {
      ...transition,
      made: migrates ? await recreateFolder(made) : null
    })
    if (result.tag !== 'done') return eventOf(result)
    const pauseMs = Math.round(this.#deps.clock.steadyMs() - startMs)
    this.#deps.log('rehearsed', { op, ms: pauseMs })
    if (!migrates) return rehearsed
    const secondOutput = `${made}.again`
    try {
      const second = await this.#runTransition(jail, release, {
        ...transition,
        made: await recreateFolder(secondOutput)
      })
      if (second.tag !== 'done') return eventOf(second)
      const path = await firstDifference(made, secondOutput)
      if (path === null) return { ...rehearsed, pauseMs }
      this.#deps.log('state-not-moved', { reason: 'migrate', text: 'a second run differs', path })
      const text = `a second run differs at "${path}"`
      this.#deps.failures?.record({ release, source: 'hook', message: `migrate: ${text}` })
      return { tag: 'failed', op, reason: 'migrate' }
    } finally {
      await onDisk('remove', secondOutput, () => rm(secondOutput, { recursive: true, force: true }))
    }
  }

  async #migrate({ op, release, from }: StateCommand): Promise<Event> {
    const { home, verify } = this.#deps
    const failed = (reason: Reason): Event => ({ tag: 'failed', op, reason })
    const [before, after] = [await this.#version(from.release), await this.#version(release)]
    if (!needsMigration(before, after)) return { tag: 'sealed', op, gen: from.gen }
    const jail = await this.#jail()
    if (jail === null) return failed('unavailable')
    await home.preflight({ bytes: 0, state: await home.stateSize(from.gen) })
    const damage = await verify(release)
    if (damage !== null) return failed(damage)
    const change = { op, release, from: from.release, state: home.gens.path(from.gen) }
    const hook =
      this.#deps.hooks?.beforeMigration(change) ?? runLocalHook(this.#deps, 'before', change)
    if (!(await hook)) return failed('hook')
    return await this.#createGeneration(jail, {
      op,
      release,
      from,
      transition: { down: false, before, after }
    })
  }

  /** Runs the down migration. If it fails and `lossOk` is set, uses the old generation. */
  async #down(command: StateCommand & { tag: 'down' }): Promise<Event> {
    const { op, from, to } = command
    const [before, after] = [await this.#version(from.release), await this.#version(to.release)]
    const { downTo, lossOk } = before.ota.state
    if (from.gen === to.gen) return { tag: 'sealed', op, gen: to.gen }
    const made = downTo.includes(after.ota.state.schema)
      ? await this.#migrateDown(command, { down: true, before, after })
      : ({ tag: 'failed', op, reason: 'migrate' } as const)
    return made.tag === 'failed' && lossOk ? { tag: 'sealed', op, gen: to.gen } : made
  }

  async #migrateDown(
    { op, from }: StateCommand & { tag: 'down' },
    transition: Direction
  ): Promise<Event> {
    const jail = await this.#jail()
    if (jail === null) return { tag: 'failed', op, reason: 'unavailable' }
    const damage = await this.#deps.verify(from.release)
    if (damage !== null) return { tag: 'failed', op, reason: damage }
    return await this.#createGeneration(jail, { op, release: from.release, from, transition })
  }

  async #createGeneration(
    jail: Jail,
    { op, release, from, transition }: MigrationRequest & { readonly transition: Direction }
  ): Promise<Event> {
    const { home } = this.#deps
    const { gens } = home
    await gens.check(from.gen)
    await home.discardGens(op)
    const { schema, class: kind } = transition.after.ota.state
    const gen = await gens.make({ schema, class: kind, from: from.gen, op })
    const paths = { old: gens.path(from.gen), made: gens.path(gen), scratch: home.stateWork(op) }
    const result = await this.#runTransition(jail, release, { ...transition, ...paths })
    // The app is paused, so restore the old version instead of waiting to retry.
    if (result.tag === 'retry') return { tag: 'failed', op, reason: 'migrate' }
    if (result.tag === 'failed') return { tag: 'failed', op, reason: result.reason }
    try {
      await gens.seal(gen, result.digest)
    } catch (error) {
      if (!isOtaError(error, 'BAD_TREE')) throw error
      this.#deps.log('state-not-moved', { reason: 'migrate', text: error.message })
      this.#deps.failures?.record({ release, source: 'hook', message: error.message })
      return { tag: 'failed', op, reason: 'migrate' }
    }
    return { tag: 'sealed', op, gen }
  }

  async #runTransition(
    jail: Jail,
    release: string,
    transition: StateTransition
  ): Promise<TransitionResult> {
    const hooks: HookOutcome[] = []
    const onHook = (outcome: HookOutcome): void => void hooks.push(outcome)
    const result = await runTransition({ ...this.#deps, jail, onHook }, transition)
    if (result.tag === 'done') return result
    const message = result.tag === 'retry' ? 'asked to be retried (exit code 75)' : result.text
    const { exitCode, output } = hooks.at(-1) ?? {}
    this.#deps.failures?.record({ release, source: 'hook', message, exitCode, output })
    return result
  }

  async #version(release: string): Promise<InstalledVersion> {
    const { disk, home } = this.#deps
    const ota = await readOtaJson(disk, home.tree(release))
    return { ota, app: await readInstallation(this.#deps, { release, gen: '' }) }
  }

  async #jail(): Promise<Jail | null> {
    const found = await this.#deps.jail()
    if (found.tag === 'none') this.#deps.log('no-jail', { why: found.why })
    return found.tag === 'none' ? null : found.jail
  }
}

/** Only `snapshot` state is migrated, and only when the schema changes. */
function needsMigration(
  { ota: before }: InstalledVersion,
  { ota: after }: InstalledVersion
): boolean {
  return after.state.class === 'snapshot' && before.state.schema !== after.state.schema
}

async function recreateFolder(path: string): Promise<string> {
  await onDisk('make folder', path, async () => {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    await rm(path, { recursive: true, force: true })
    await mkdir(path, { mode: 0o700 })
  })
  return path
}

/** Whether the installed release can convert its state to the previous version's schema. */
export async function canMigrateDown(
  disk: Disk,
  home: Home,
  { release, prev }: Pointer
): Promise<boolean> {
  const ota = await orNull(() => readOtaJson(disk, home.tree(release)))
  return ota?.state.downTo.includes(Number(prev?.gen.split('-')[0])) ?? false
}
