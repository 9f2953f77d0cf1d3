/** The fuzz loop and its report. */
import { setImmediate } from 'node:timers/promises'
import { alloc, toHex, fromText } from '../../../lib/core/base/bytes.ts'
import { EXIT, type Code } from '../../../lib/core/base/error-codes.ts'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import { Hasher } from '../../../lib/core/trust/hash.ts'
import { FuzzRandom } from './random.ts'
import type { FuzzInput, Outcome, Target } from './target.ts'
import { evidence } from './evidence.ts'
import { failureReports } from './failure-reports.ts'
import { manifests, otaJsons, policies } from './release-files.ts'
import { folders, journals } from './stored-state.ts'
import { members } from './memberships.ts'
import { indices } from './patch-index.ts'
import { joins, signerFiles } from './signer-files.ts'
import { cores, locals, patches } from './patches.ts'
import { statements } from './statements.ts'

export const targets: readonly Target[] = [
  statements,
  signerFiles,
  joins,
  members,
  evidence,
  otaJsons,
  policies,
  manifests,
  folders,
  journals,
  failureReports
]

/** Targets for trees and patches. */
export const artifactTargets: readonly Target[] = [patches, cores, indices, locals, manifests]

/** A violation, reproducible from the seed and run number. */
export interface Failure {
  readonly run: number
  readonly target: string
  readonly what: string
  readonly why: string
  readonly hex: string
}

export interface Report {
  readonly seed: string
  readonly runs: number
  readonly byTarget: ReadonlyMap<string, number>
  /** Rejections by error code. */
  readonly refusals: ReadonlyMap<Code, number>
  readonly alarms: ReadonlyMap<Code, number>
  /** Mutated inputs that were correctly accepted. */
  readonly lawful: number
  /** CPU time of the slowest input. */
  readonly slowestMs: number
  readonly failures: readonly Failure[]
  /** Hash of all outcomes, deterministic for a seed. */
  readonly digest: string
}

export interface Options {
  readonly seed: string
  readonly runs: number
  /** Defaults to the trust targets. */
  readonly of?: readonly Target[]
  /** Number of the first run, for replay. */
  readonly from?: number
  /** Called after each run with the number of runs done. */
  readonly onRun?: (done: number) => void
}

const failuresMax = 20

/** Runs `runs` independent mutated inputs and reports the outcomes. */
export async function fuzz(options: Options): Promise<Report> {
  const { seed, runs, of = targets, from = 0, onRun } = options
  for (const target of of) await target.sanity()
  const tally = new Tally()
  for (let run = from; run < from + runs; run++) {
    const random = new FuzzRandom(seed, run)
    const target = choose(of, random)
    const started = process.cpuUsage()
    const offered: FuzzInput = { bytes: alloc(0), what: '' }
    let outcome: Outcome
    try {
      outcome = await target.run(random, offered)
    } catch (error) {
      outcome = { codes: [], taken: false, fault: `crash: ${describeError(error)}` }
    }
    const { user, system } = process.cpuUsage(started)
    tally.slowestMs = Math.max(tally.slowestMs, (user + system) / 1_000)
    tally.add(target, outcome)
    const why = outcome.fault ?? unknownCode(outcome)
    if (why !== null && tally.failures.length < failuresMax) {
      const { what, bytes } = offered
      tally.failures.push({ run, target: target.name, what, why, hex: toHex(bytes) })
    }
    // Native addons free their memory only when the event loop turns.
    if (run % 100 === 0) await setImmediate()
    onRun?.(run - from + 1)
  }
  return { seed, runs, ...tally.close() }
}

class Tally {
  slowestMs = 0
  readonly failures: Failure[] = []
  readonly #byTarget = new Map<string, number>()
  readonly #refusals = new Map<Code, number>()
  readonly #alarms = new Map<Code, number>()
  readonly #hasher = new Hasher()
  #lawful = 0

  add({ name }: Target, { codes, alarms = [], taken, fault }: Outcome): void {
    count(this.#byTarget, name)
    for (const code of codes) count(this.#refusals, code)
    for (const code of alarms) count(this.#alarms, code)
    if (taken && fault === null) this.#lawful += 1
    const line = [name, taken, fault ?? '', ...codes, ...alarms].join(' ')
    this.#hasher.update(fromText(`${line}\n`))
  }

  close(): Omit<Report, 'seed' | 'runs'> {
    return {
      byTarget: this.#byTarget,
      refusals: this.#refusals,
      alarms: this.#alarms,
      lawful: this.#lawful,
      slowestMs: this.slowestMs,
      failures: this.failures,
      digest: toHex(this.#hasher.final()).slice(0, 16)
    }
  }
}

function count<K>(counts: Map<K, number>, key: K): void {
  counts.set(key, (counts.get(key) ?? 0) + 1)
}

function choose(of: readonly Target[], random: FuzzRandom): Target {
  const sum = of.reduce((total, { weight }) => total + weight, 0)
  let at = random.below(sum)
  for (const target of of) {
    at -= target.weight
    if (at < 0) return target
  }
  return statements
}

function unknownCode({ codes, alarms = [] }: Outcome): string | null {
  const unlisted = [...codes, ...alarms].find((code) => !(code in EXIT))
  return unlisted === undefined ? null : `the code ${unlisted} is not listed`
}

function describeError(error: unknown): string {
  if (isOtaError(error)) return `${error.code} thrown where it is returned: ${error.message}`
  return error instanceof Error ? (error.stack ?? error.message) : String(error)
}
