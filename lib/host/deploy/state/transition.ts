/** Runs one state migration with its checks before and after. */
import { lstat, mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createHash } from 'node:crypto'
import { isOtaError, attempt } from '../../../core/base/errors.ts'
import { diskMarginBytes } from '../../../core/base/limits.ts'
import type { Clock, Log } from '../../../core/base/ports.ts'
import type { Reason } from '../../../core/cutover/failure-reasons.ts'
import { decodeCheckResult, type CheckResult } from '../../../core/records/ota-json/hook-result.ts'
import type { OtaJson, Hook, StateRules } from '../../../core/records/ota-json/types.ts'
import { onDisk } from '../../system/system-errors.ts'
import type { Jail } from '../../sandbox/jail/jail.ts'
import { jailUser } from '../../sandbox/jail/job.ts'
import { copyState, chownCopyForJail } from '../snapshot/copy-state.ts'
import type { Installation } from '../spec/installation.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import type { HookJob, HookOutcome, HookSandbox } from './jailed-hook.ts'
import { freeDiskBytes } from '../../system/files.ts'

export interface InstalledVersion {
  readonly ota: OtaJson
  readonly app: Installation
}

/** `down` marks a migration back to an earlier schema. */
export interface StateTransition {
  readonly down: boolean
  readonly before: InstalledVersion
  readonly after: InstalledVersion
  /** The source state; it must not change meanwhile and is never modified. */
  readonly old: string
  /** The empty target folder; null to run only the checks. */
  readonly made: string | null
  /** A temporary folder, removed at the end. */
  readonly scratch: string
}

/** How a transition ended; `retry`: a hook asked for another try later. */
export type TransitionResult =
  /** `digest` summarizes the target version's check result. */
  | { readonly tag: 'done'; readonly digest: string | null }
  | { readonly tag: 'retry' }
  | { readonly tag: 'failed'; readonly reason: Reason; readonly text: string }

export interface TransitionDeps {
  readonly clock: Clock
  readonly log: Log
  readonly jail: Jail
  readonly sandboxOf: (spec: RunSpec) => HookSandbox
  /** Called after each hook that ran. */
  readonly onHook?: (outcome: HookOutcome) => void
}

/**
 * Checks the old state, migrates it, checks the result and verifies that no durable kind was lost.
 * Every hook sees the old state read-only.
 */
export async function runTransition(
  deps: TransitionDeps,
  transition: StateTransition
): Promise<TransitionResult> {
  const { scratch } = transition
  await onDisk('make folder', scratch, async () => {
    await rm(scratch, { recursive: true, force: true })
    await mkdir(scratch, { recursive: true, mode: 0o700 })
  })
  try {
    const old = await readableState(deps, transition)
    if (old === null) {
      const isFull = (await freeDiskBytes(scratch)) < diskMarginBytes / 2
      const text = 'the state cannot be copied'
      return { tag: 'failed', reason: isFull ? 'disk' : 'unavailable', text }
    }
    return await new TransitionRunner(deps, transition, old).run()
  } finally {
    await onDisk('remove', scratch, async () => await rm(scratch, { recursive: true, force: true }))
  }
}

/**
 * A path to the old state that the jail user can read: a copy if another user owns it. Null if the
 * copy fails.
 */
async function readableState(
  { log }: TransitionDeps,
  { old, scratch, after }: StateTransition
): Promise<string | null> {
  if (process.getuid?.() !== 0) return old
  const { uid } = await onDisk('stat', old, async () => await lstat(old))
  if (uid === Number(jailUser)) return old
  const methods = ['reflink', 'copy'] as const
  const result = await copyState(old, join(scratch, 'old'), { isSourceStable: true, methods })
  if (result.tag === 'copied') {
    await chownCopyForJail(result.copy.path, after.app.home)
    return result.copy.path
  }
  log('state-not-copied', { why: result.why })
  return null
}

class TransitionRunner {
  readonly #deps: TransitionDeps
  readonly #transition: StateTransition
  readonly #old: string

  constructor(deps: TransitionDeps, transition: StateTransition, old: string) {
    this.#deps = deps
    this.#transition = transition
    this.#old = old
  }

  async run(): Promise<TransitionResult> {
    const { before, after, made } = this.#transition
    const counted = await this.#check(before, this.#old, 'before')
    // Without a migration, a failed first check is tolerated: the new version may be the fix.
    const isBad = counted.tag === 'failed' && counted.reason === 'baseline-bad'
    const uncounted = { tag: 'counted', side: { rules: before.ota.state, found: null } } as const
    const oldCheck = isBad && made === null ? uncounted : counted
    if (oldCheck.tag !== 'counted') return oldCheck
    if (made !== null) {
      const end = await this.#migrate(made)
      if (end.tag !== 'done') return end
    }
    const newCheck = await this.#check(after, made ?? this.#old, 'after')
    if (newCheck.tag !== 'counted') return newCheck
    const mayDrop = (name: string): boolean => this.#mayDrop(name)
    const lost = findDataLoss(oldCheck.side, newCheck.side, mayDrop)
    if (lost !== null) return this.#failed('kind-lost', lost)
    return { tag: 'done', digest: checkResultDigest(newCheck.side.found) }
  }

  /** In a rollback, kinds that only the newer version knows stay in its retained generation. */
  #mayDrop(name: string): boolean {
    const { down, after } = this.#transition
    const { kinds, retired } = after.ota.state
    return down ? !kinds.has(name) : retired.includes(name)
  }

  async #migrate(made: string): Promise<TransitionResult> {
    const { before, after, down } = this.#transition
    const [owner, hook] = down ? [before, downHook(before)] : [after, after.ota.migrate]
    if (hook === null) return this.#failed('migrate', 'the release has no migration command')
    const label = down ? 'migrate.down' : 'migrate'
    const { verdict, output, result, space } = await this.#runHook(owner, {
      hook,
      reads: { OTA_STATE_OLD: this.#old },
      writes: { OTA_STATE_NEW: made },
      requiresResult: true
    })
    if (space === 'none') return this.#failed('disk', `${label}: the disk is full`)
    if (space === 'over') return this.#failed('migrate', `${label}: exceeded the disk limit`)
    if (verdict.tag === 'retry') return { tag: 'retry' }
    if (verdict.tag !== 'done' || result === null) {
      return this.#failed('migrate', `${label}: ${textOf(verdict)}`, output)
    }
    const found = attempt(() => decodeCheckResult(result), 'BAD_TREE')
    if (isOtaError(found)) return this.#failed('migrate', `${label}: ${found.message}`)
    const [have, need] = [found.schema, after.ota.state.schema]
    if (have === need) return { tag: 'done', digest: null }
    return this.#failed('migrate', `${label}: produced schema ${have}, need ${need}`)
  }

  async #check(
    version: InstalledVersion,
    state: string,
    when: 'before' | 'after'
  ): Promise<TransitionResult | { readonly tag: 'counted'; readonly side: CheckedState }> {
    const { check, state: rules } = version.ota
    if (check === null) return { tag: 'counted', side: { rules, found: null } }
    const { verdict, result, output, space } = await this.#runHook(version, {
      hook: check,
      reads: { OTA_STATE_DIR: state },
      writes: {},
      requiresResult: true
    })
    if (verdict.tag === 'retry') return { tag: 'retry' }
    if (space === 'none') return this.#failed('disk', `check ${when}: the disk is full`)
    // A failed check of the old version is not the new version's fault.
    const reason = when === 'before' ? 'baseline-bad' : 'check'
    if (verdict.tag !== 'done' || result === null) {
      return this.#failed(reason, `check ${when}: ${textOf(verdict)}`, output)
    }
    const found = attempt(() => decodeCheckResult(result), 'BAD_TREE')
    if (isOtaError(found)) return this.#failed(reason, `check ${when}: ${found.message}`)
    const side: CheckedState = { rules, found }
    const problem = checkResultProblem(side)
    return problem === null ? { tag: 'counted', side } : this.#failed(reason, problem)
  }

  async #runHook(
    { app }: InstalledVersion,
    job: Pick<HookJob, 'hook' | 'reads' | 'writes' | 'requiresResult'>
  ): Promise<HookOutcome> {
    const { before, after, scratch } = this.#transition
    const env = {
      OTA_FROM: String(before.ota.state.schema),
      OTA_TO: String(after.ota.state.schema)
    }
    const { clock, jail, sandboxOf } = this.#deps
    const outcome = await sandboxOf(app.spec).runHook(clock, jail, { ...job, app, scratch, env })
    this.#deps.onHook?.(outcome)
    return outcome
  }

  #failed(reason: Reason, text: string, output = ''): TransitionResult {
    this.#deps.log('state-not-moved', { reason, text, said: output })
    return { tag: 'failed', reason, text }
  }
}

function downHook({ ota }: InstalledVersion): Hook | null {
  const run = ota.migrate?.down ?? null
  return run === null || ota.migrate === null ? null : { run, timeoutMs: ota.migrate.timeoutMs }
}

function textOf(verdict: { readonly tag: string; readonly text?: string }): string {
  return verdict.text ?? verdict.tag
}

/** A version's state rules and the result of its check. */
export interface CheckedState {
  readonly rules: StateRules
  /** Null where that version has no check. */
  readonly found: CheckResult | null
}

/**
 * A digest that is equal on all nodes with the same state, whatever its layout on disk. Null if the
 * check reports only counts.
 */
function checkResultDigest(found: CheckResult | null): string | null {
  const kinds = [...(found?.kinds ?? [])].toSorted(([a], [b]) => (a < b ? -1 : 1))
  if (found === null || kinds.every(([, { hash }]) => hash === null)) return null
  const lines = kinds.map(([name, { count, hash }]) => `${name} ${count} ${hash ?? '-'}\n`)
  return createHash('sha256')
    .update(`${found.schema}\n${lines.join('')}`)
    .digest('hex')
}

/** The reason a check result is invalid, or null. */
export function checkResultProblem({ rules, found }: CheckedState): string | null {
  if (found === null) return null
  if (found.schema !== rules.schema) {
    return `the check found schema ${found.schema}, the version has ${rules.schema}`
  }
  for (const name of found.kinds.keys()) {
    if (!rules.kinds.has(name)) return `the check found kind "${name}", which is not declared`
  }
  for (const [name, { is }] of rules.kinds) {
    if (is === 'durable' && !found.kinds.has(name)) return `the check did not count kind "${name}"`
  }
  return null
}

/**
 * Describes the first durable kind that was lost, or returns null. The new version's rules say how
 * counts may change; `mayDrop` names the kinds that may disappear.
 */
export function findDataLoss(
  before: CheckedState,
  after: CheckedState,
  mayDrop: (name: string) => boolean
): string | null {
  for (const [name, old] of before.rules.kinds) {
    if (old.is !== 'durable' || mayDrop(name)) continue
    const rule = after.rules.kinds.get(name)
    if (rule === undefined) return `kind "${name}" is neither kept nor retired`
    if (rule.is === 'inPlace') continue
    const current = after.found?.kinds.get(name)
    if (current === undefined) return `kind "${name}" is gone`
    const previous = before.found?.kinds.get(name)
    if (previous === undefined || rule.count === 'any') continue
    const isFewer = current.count < previous.count
    if (isFewer || (rule.count === 'same' && current.count !== previous.count)) {
      return `kind "${name}" counted ${previous.count} before and ${current.count} after`
    }
    const comparesHash = rule.count === 'same' && previous.hash !== null && current.hash !== null
    if (comparesHash && previous.hash !== current.hash) return `kind "${name}" has a different hash`
  }
  return null
}
