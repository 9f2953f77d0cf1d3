/** Valid statements and trust states that the fuzzer starts from. */
import { alloc, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY } from '../../../lib/core/base/units.ts'
import type { KnownBody } from '../../../lib/core/records/authority/statement-body.ts'
import type { Release } from '../../../lib/core/records/authority/release.ts'
import {
  encodeCanonical,
  type Body,
  type Statement
} from '../../../lib/core/records/authority/statement.ts'
import type { Trust } from '../../../lib/core/records/authority/trust.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../lib/core/trust/state/derive-state.ts'
import { admit } from '../../../lib/core/trust/intake/admit.ts'
import {
  drawEntry,
  entryOf,
  foundNetwork,
  headUnder,
  idOfStatement,
  makeAnchor,
  makeControl,
  makeEra,
  makeRelease,
  makeRevoke,
  makeTrust,
  nodePair,
  signed,
  testNowMs,
  unsigned,
  type TrustSpec
} from '../../support/core/statements.ts'

/** A valid statement and its signers. `body` is null for unknown types. */
export interface Sample {
  readonly name: string
  readonly statement: Statement
  readonly signers: readonly number[]
  readonly body: KnownBody | null
}

/** A trust state to submit mutated statements to. */
export interface StartState {
  readonly name: string
  readonly trustState: TrustState
  readonly nowMs: number
}

const anchors = [makeAnchor(5), makeAnchor(6)]
const fiveThree = { members: [1, 2, 3, 4, 5], threshold: 3 }
const roles: NonNullable<TrustSpec['roles']> = {
  release: fiveThree,
  beacon: { members: [21, 22] },
  draw: { members: [5, 6] },
  build: { members: [31, 32, 33] }
}

/** Thresholds: three of five for release, two of three for root. Signer 4 enrols. */
export const network = foundNetwork({ roles, anchors })
const id = network.id

function trustOf(version: number, fields: TrustSpec = {}): Trust {
  return makeTrust({ version, anchors, ...fields, roles: { ...roles, ...fields.roles } })
}

const moved = {
  root: { members: [2, 3, 11], threshold: 2 },
  release: { members: [2, 3, 4, 5, 12], threshold: 3 }
}
const secondTrust = trustOf(2, { roles: moved })
const thirdTrust = trustOf(3, { roles: moved, epoch: 2 })
const strangeTrust = trustOf(5, { roles: { root: { members: [41, 42, 11], threshold: 2 } } })
const rivalTrust = trustOf(2, { feeds: [] })

const makeSample = (name: string, body: KnownBody, signers: readonly number[]): Sample => ({
  name,
  body,
  signers,
  statement: signed(unsigned(id, body), signers)
})

const trusts = {
  first: {
    name: 'trust 1',
    statement: network.first,
    signers: network.first.entries.map((_, i) => i),
    body: { tag: 'trust', trust: network.trust } as const
  },
  second: makeSample('trust 2', { tag: 'trust', trust: secondTrust }, [2, 3]),
  third: makeSample('trust 3', { tag: 'trust', trust: thirdTrust }, [2, 11]),
  strange: makeSample('trust 5 after a gap', { tag: 'trust', trust: strangeTrust }, [11, 41]),
  rival: makeSample('trust 2, the rival', { tag: 'trust', trust: rivalTrust }, [1, 3])
}
const secondId = idOfStatement(trusts.second.statement)
const thirdId = idOfStatement(trusts.third.statement)

const releaseOf = (fields: Partial<Release>): KnownBody => ({
  tag: 'release',
  release: makeRelease(id, fields)
})

/** A release with two draw values and three signatures. */
function drawn(name: string, seq: number): Sample {
  const drawSigners = [5, 6].map((n) => anchors[n - 5]!.key)
  const body = releaseOf({ seq, drawSigners: drawSigners.toSorted(byHex), drawNumber: 7 })
  const bare = unsigned(id, body)
  const entries = [5, 6].map((n) => drawEntry(bare, n, anchors[n - 5]!, 7))
  return { name, body, signers: [1, 2, 3], statement: signed({ ...bare, entries }, [1, 2, 3]) }
}

function byHex(a: Bytes, b: Bytes): number {
  return toHex(a) < toHex(b) ? -1 : 1
}

const releases = {
  one: makeSample('release 1', releaseOf({}), [1, 2, 3]),
  two: makeSample('release 2', releaseOf({ seq: 2 }), [2, 3, 4]),
  twin: makeSample('release 2, the twin', releaseOf({ seq: 2, notes: 'twin' }), [1, 4, 5]),
  drawn: drawn('release 3, drawn', 3),
  reused: drawn('release 4, drawn again', 4),
  under: makeSample('release 5', releaseOf({ seq: 5, head: headUnder(2, secondId) }), [3, 4, 12]),
  ahead: makeSample('release 2.1', releaseOf({ epoch: 2, head: headUnder(3, thirdId) }), [2, 4, 5]),
  later: makeSample(
    'release 6',
    releaseOf({ seq: 6, ext: [{ tag: 5, bytes: alloc(3) }] }),
    [1, 2, 3]
  )
}
const [oneId, twoId] = [releases.one, releases.two].map((item) =>
  idOfStatement(item.statement)
) as [Bytes, Bytes]
const controlOf = (release: Bytes, fields: Parameters<typeof makeControl>[2]): KnownBody => ({
  tag: 'control',
  control: makeControl(id, release, fields)
})
const pause = makeSample('pause', controlOf(oneId, { reason: 'looking' }), [1, 2, 3])
const abortFields = { action: 'abort', floor: { tag: 'self' } } as const
const lifts = [idOfStatement(pause.statement)]
const others = {
  pause,
  abort: makeSample('abort', controlOf(twoId, abortFields), [1, 2, 5]),
  resume: makeSample('resume', controlOf(oneId, { action: 'resume', resume: 1, lifts }), [2, 3, 4]),
  widen: makeSample('widen', controlOf(oneId, { action: 'widen', resume: 1, stage: 2 }), [2, 3, 4]),
  era: makeSample('era', { tag: 'era', era: makeEra(id) }, [3, 4, 5]),
  dated: makeSample(
    'era, dated',
    { tag: 'era', era: makeEra(id, { action: 'date', seq: 2, at: testNowMs + 90 * DAY }) },
    [2, 3, 4]
  ),
  revoke: makeSample(
    'revoke',
    { tag: 'revoke', revoke: makeRevoke(id, nodePair(1_000_002).key, { slots: [3] }) },
    [4]
  ),
  soft: unknownType('type 200', 200),
  hard: unknownType('type 60', 60)
}

function unknownType(name: string, type: number): Sample {
  const body = Uint8Array.of(1, 2, 3)
  const canonical = encodeCanonical(id, type, body)
  const signers = [2, 3, 4]
  const bare = { network: id, type, body, canonical, entries: [] }
  return { name, signers, body: null, statement: signed(bare, signers) }
}

export const samples: readonly Sample[] = [
  ...Object.values(trusts),
  ...Object.values(releases),
  ...Object.values(others)
]

/** The same statement with `count` of its signatures. */
function part({ statement }: Sample, count: number): Statement {
  return { ...statement, entries: statement.entries.slice(0, count) }
}

const whole = (some: readonly Sample[]): readonly Statement[] =>
  some.map(({ statement }) => statement)

interface StateSpec {
  readonly name: string
  readonly statements: readonly Statement[]
  readonly checkpoint?: { readonly version: number; readonly id: Bytes }
  readonly nowMs?: number
  /** The expected final trust version, as a check on the setup. */
  readonly version: number
}

const { first, second, third, strange, rival } = trusts
const { one, two, drawn: draws, under } = releases
const acts = [pause, others.resume, others.widen, others.era, others.revoke, others.soft]
const specs: readonly StateSpec[] = [
  { name: 'nothing', statements: [], version: 0 },
  { name: 'told a checkpoint', statements: [], checkpoint: point(2, secondId), version: 0 },
  { name: 'trust 1', statements: whole([first]), version: 1 },
  {
    name: 'trust 1 and its life',
    statements: whole([first, one, two, draws, ...acts]),
    version: 1
  },
  {
    name: 'halves',
    statements: [...whole([first]), part(one, 2), part(second, 1), part(others.abort, 2)],
    version: 1
  },
  { name: 'trust 2', statements: whole([first, one, second, under, others.abort]), version: 2 },
  {
    name: 'trust 2 of a checkpoint',
    statements: whole([first, second]),
    checkpoint: point(2, secondId),
    version: 2
  },
  { name: 'a higher epoch', statements: whole([first, one, second, third]), version: 3 },
  { name: 'a fork', statements: whole([first, second, rival, one]), version: 2 },
  {
    name: 'an expired trust',
    statements: whole([first, one]),
    nowMs: testNowMs + 900 * DAY,
    version: 1
  }
]

function point(version: number, trustId: Bytes): { version: number; id: Bytes } {
  return { version, id: trustId }
}

/** Starting states, from empty to forked. */
export const startStates: readonly StartState[] = specs.map((spec) => {
  const nowMs = spec.nowMs ?? testNowMs
  let trustState = emptyTrustState(id, spec.checkpoint ?? null)
  for (const statement of spec.statements) {
    const verdict = admit(trustState, statement, nowMs)
    if ('trustState' in verdict && verdict.trustState !== null) trustState = verdict.trustState
  }
  const version = trustState.trust?.body.version ?? 0
  if (version !== spec.version) throw new Error(`scene "${spec.name}" ends at trust ${version}`)
  return { name: spec.name, trustState, nowMs }
})

/** The original trust bodies by hex id, independent of the decoder. */
export const writtenTrusts: ReadonlyMap<string, Trust> = new Map(
  [first, second, third, strange, rival].map(({ statement, body }) => {
    return [toHex(idOfStatement(statement)), (body as Extract<Body, { tag: 'trust' }>).trust]
  })
)

/** A sequence that a new node admits in full. */
export const fullHistory: readonly Statement[] = whole([
  first, one, two, draws, ...acts, second, under, others.abort
]) // prettier-ignore

/** Signs arbitrary canonical bytes as signer `n`. */
export function signBytes(canonical: Bytes, n: number): Statement['entries'][number] {
  const bare = { network: id, type: 0, body: canonical, canonical, entries: [] }
  return entryOf(bare, n)
}
