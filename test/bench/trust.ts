import sodium from 'sodium-native'
import { assert } from '../../lib/core/base/assert.ts'
import { DeferredStatements } from '../../lib/core/authority/deferred-statements.ts'
import { IntakeBatch } from '../../lib/core/authority/authority.ts'
import { StatementRequests } from '../../lib/core/authority/statement-exchange.ts'
import { decodeStatement, type Statement } from '../../lib/core/records/authority/statement.ts'
import type { TrustState } from '../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../lib/core/trust/state/derive-state.ts'
import { admit } from '../../lib/core/trust/intake/admit.ts'
import {
  foundNetwork,
  makeRelease,
  signRelease,
  testNowMs,
  wire
} from '../support/core/statements.ts'

/**
 * Compares statement admission with raw signature verification.
 *
 *   npm run bench -- trust
 *
 * Admits 10,000 releases, each signed 3 of 5, in batches of 64 as a node does, but without disk
 * writes. The baseline is sodium verifying the same 30,000 signatures. Unbatched `admit` is also
 * reported, without a target.
 */
const count = 10_000
const rounds = 5
/** The intake's maximum batch size. */
const roundMax = 64
/** Statements per turn. Short turns expose both sides to the same machine load. */
const turn = 4 * roundMax
const target = 1.2

const network = foundNetwork({ roles: { release: { members: [1, 2, 3, 4, 5], threshold: 3 } } })
const quorums = [
  [1, 2, 3],
  [2, 3, 4],
  [3, 4, 5],
  [1, 4, 5],
  [1, 3, 5]
]

interface Case {
  readonly statement: Statement
  readonly bytes: Uint8Array
}

const print = (line: string): void => {
  process.stdout.write(`${line}\n`)
}

function makeCases(): readonly Case[] {
  return Array.from({ length: count }, (_, i) => {
    const body = makeRelease(network.id, { seq: i + 1, label: `1.${i}.0` })
    const statement = signRelease(network.id, body, quorums[i % quorums.length])
    return { statement, bytes: wire(statement) }
  })
}

function initialTrustState(): TrustState {
  const verdict = admit(emptyTrustState(network.id), network.first, testNowMs)
  assert(verdict.tag === 'admitted', 'the first trust is admitted')
  return verdict.trustState
}

function admitBatched(before: TrustState, cases: readonly Case[]): TrustState {
  let trustState = before
  for (let at = 0; at < cases.length; at += roundMax) {
    const parts = {
      inUse: [],
      deferred: new DeferredStatements(),
      wants: new StatementRequests(),
      nowMs: testNowMs
    }
    const round = new IntakeBatch({ start: trustState, ...parts })
    for (const { bytes } of cases.slice(at, at + roundMax)) {
      const { tag } = round.take({ bytes, from: 'bench' })
      assert(tag === 'admitted', 'every release has a quorum')
    }
    trustState = round.finish()
  }
  return trustState
}

/** Admits statements one by one, creating a new trust state each time. */
function admitSingly(before: TrustState, cases: readonly Case[]): TrustState {
  let trustState = before
  for (const { bytes } of cases) {
    const verdict = admit(trustState, decodeStatement(bytes), testNowMs)
    assert(verdict.tag === 'admitted', 'every release has a quorum')
    trustState = verdict.trustState
  }
  return trustState
}

function verifySignatures(cases: readonly Case[]): void {
  for (const { statement } of cases) {
    for (const { bytes } of statement.entries) {
      const [key, signature] = [bytes.subarray(0, 32), bytes.subarray(32, 96)]
      const isGood = sodium.crypto_sign_verify_detached(signature, statement.canonical, key)
      assert(isGood, 'each signature verifies')
    }
  }
}

function timed(fn: () => void): number {
  const startedMs = performance.now()
  fn()
  return performance.now() - startedMs
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN
}

interface Times {
  readonly rawMs: number
  readonly admitMs: number
}

function runRound(cases: readonly Case[]): Times {
  let [rawMs, admitMs] = [0, 0]
  let trustState = initialTrustState()
  for (let at = 0; at < cases.length; at += turn) {
    const subset = cases.slice(at, at + turn)
    const admitting = (): void => {
      trustState = admitBatched(trustState, subset)
    }
    // Alternate which side runs first.
    if ((at / turn) % 2 === 0) admitMs += timed(admitting)
    rawMs += timed(() => verifySignatures(subset))
    if ((at / turn) % 2 === 1) admitMs += timed(admitting)
  }
  return { rawMs, admitMs }
}

print(`making ${count.toLocaleString('en')} releases, signed 3 of 5 ...`)
const cases = makeCases()
runRound(cases.slice(0, 1_000))
const results: Times[] = []
print('round   sodium alone      admission   ratio')
for (let i = 0; i < rounds; i++) {
  const round = runRound(cases)
  results.push(round)
  const { rawMs, admitMs } = round
  const columns = [`${rawMs.toFixed(0)} ms`.padStart(13), `${admitMs.toFixed(0)} ms`.padStart(13)]
  print(`${i + 1}    ${columns.join('  ')}   ${(admitMs / rawMs).toFixed(3)}`)
}
const ratio = median(results.map(({ rawMs, admitMs }) => admitMs / rawMs))
const perStatement = (pick: (times: Times) => number): string =>
  `${((median(results.map(pick)) / count) * 1_000).toFixed(0)} us`
print(
  `per statement: sodium ${perStatement(({ rawMs }) => rawMs)}, ` +
    `admission ${perStatement(({ admitMs }) => admitMs)}`
)
const subset = cases.slice(0, 1_000)
const singleMs = timed(() => void admitSingly(initialTrustState(), subset))
const subsetMs = timed(() => verifySignatures(subset))
print(`one at a time, 1,000 of them: ratio ${(singleMs / subsetMs).toFixed(3)} (no target)`)
const isMet = ratio <= target
print(`median ratio ${ratio.toFixed(3)}, target at most ${target}: ${isMet ? 'met' : 'not met'}`)
process.exitCode = isMet ? 0 : 1
