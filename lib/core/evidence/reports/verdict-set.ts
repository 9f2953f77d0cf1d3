/**
 * Stores the verdicts on one rollout and finds their majority, which a node that was offline can follow. In a
 * verdict, a node signs that the rollout has reached a stage, halted or completed. Only the voters with the
 * lowest ranks are kept; a rank is a hash of the node's key, so they are a random sample.
 */

import { lowerMedian } from '../../base/collections.ts'
import { toHex, type Bytes } from '../../base/bytes.ts'
import { VersionCache } from '../../base/memoize.ts'
import { SECOND } from '../../base/units.ts'
import type { Evidence } from '../../records/evidence/types.ts'
import type { SetRef, SetView } from '../gossip-interface.ts'
import { setView } from '../set-view-index.ts'
import { byRank } from '../draws.ts'

export type VerdictKind = 'widen-to' | 'halted' | 'completed'

const verdictKinds: readonly VerdictKind[] = ['widen-to', 'halted', 'completed']

/** Voters stored per kind, and the minimum whose majority a returning node follows. */
const verdictsMax = 64
const votersMin = 16

/** The majority verdict, and the number of voters counted. */
export type MajorityVerdict =
  | { readonly tag: 'none'; readonly voters: number }
  | { readonly tag: 'stage'; readonly stage: number; readonly voters: number }
  | { readonly tag: 'halted'; readonly stage: number; readonly voters: number }
  | { readonly tag: 'completed'; readonly voters: number }

interface Ballot {
  readonly id: Bytes
  readonly idHex: string
  readonly wire: Bytes
  readonly stage: number
  readonly signedMs: number
}

export interface Voter {
  readonly hex: string
  readonly key: Bytes
}

export interface FinalVerdict extends Voter {
  readonly wire: Bytes
  /** The date that its signer has given it. */
  readonly signedMs: number
}

export interface HaltVerdict extends FinalVerdict {
  /** The verdict `completed` of the same signer. */
  readonly completion: FinalVerdict | null
}

/** The nodes whose last verdict is of each final kind, with that verdict, members or not. */
export interface FinalVerdicts {
  readonly completed: readonly FinalVerdict[]
  readonly halted: readonly HaltVerdict[]
}

/**
 * The verdicts to store and relay. A halt comes with its signer's earlier `completed`, to tell if it has
 * expired.
 */
export function recordsOf({ completed, halted }: FinalVerdicts): readonly FinalVerdict[] {
  return [...completed, ...halted, ...halted.flatMap(({ completion }) => completion ?? [])]
}

export const noFinalVerdicts: FinalVerdicts = { completed: [], halted: [] }

interface StoredVoter extends Voter {
  readonly rank: bigint
  /** By kind. Of the same kind and stage, two ballots are kept, as older nodes do. */
  readonly ballots: Record<VerdictKind, readonly Ballot[]>
}

/** The verdicts on one rollout: the 64 lowest ranks of each kind. */
export class VerdictSet {
  readonly #voters = new Map<string, StoredVoter>()
  readonly #order: Record<VerdictKind, StoredVoter[]> = {
    'widen-to': [],
    halted: [],
    completed: []
  }
  version = 0
  readonly #views = new VersionCache<readonly SetView[]>()
  readonly #finals = new VersionCache<FinalVerdicts>()

  canStore(kind: VerdictKind, rank: bigint, hex: string): boolean {
    const worst = this.#order[kind][verdictsMax - 1]
    return worst === undefined || rank < worst.rank || worst.hex === hex
  }

  /** Whether the node's verdict of this kind is stored, for this stage or a later one. */
  has(kind: VerdictKind, hex: string, stage: number): boolean {
    const ballots = this.#voters.get(hex)?.ballots[kind] ?? []
    return ballots.some((ballot) => ballot.stage >= stage)
  }

  holds(idHex: string, hex: string): boolean {
    const voter = this.#voters.get(hex)
    return (
      voter !== undefined &&
      verdictKinds.some((kind) => voter.ballots[kind].some((b) => b.idHex === idHex))
    )
  }

  /** Adds a verified verdict. Returns whether it should be relayed. */
  add(evidence: Evidence, id: Bytes, rank: bigint): boolean {
    if (evidence.body.tag !== 'verdict') return false
    const { word: kind } = evidence.body.verdict
    const hex = toHex(evidence.signer)
    const voter: StoredVoter = this.#voters.get(hex) ?? {
      hex,
      key: evidence.signer,
      rank,
      ballots: { 'widen-to': [], halted: [], completed: [] }
    }
    const { wire, stage, tsS } = evidence
    const added = { id, idHex: toHex(id), wire, stage, signedMs: tsS * SECOND }
    const retained = strongest([...voter.ballots[kind], added])
    if (!retained.includes(added)) return false
    voter.ballots[kind] = retained
    this.#voters.set(hex, voter)
    const order = this.#order[kind]
    if (!order.includes(voter)) {
      order.push(voter)
      order.sort(byRank)
      const dropped = order.length > verdictsMax ? order.pop() : undefined
      if (dropped !== undefined) dropped.ballots[kind] = []
    }
    this.version++
    return voter.ballots[kind].includes(added)
  }

  /**
   * Finds the majority among the 64 lowest-ranked voters, using each one's strongest verdict. At
   * least 16 voters are required. A smaller fleet needs a majority of all its nodes instead.
   * `expired` is the hex key of a voter whose halt no longer counts.
   */
  read(
    {
      nodes,
      haltReplacesCompletion
    }: { readonly nodes: number; readonly haltReplacesCompletion: boolean },
    counts: (voter: Voter) => boolean,
    expired?: string
  ): MajorityVerdict {
    const voters = [...this.#voters.values()]
      .map((one) =>
        one.hex === expired ? { ...one, ballots: { ...one.ballots, halted: [] } } : one
      )
      .filter((voter) => effectiveKind(voter) !== null && counts(voter))
      .filter(
        ({ ballots }) =>
          haltReplacesCompletion || ballots.halted.length * ballots.completed.length === 0
      )
      .toSorted(byRank)
      .slice(0, verdictsMax)
    // The fleet may have grown beyond its plan.
    const electorate = Math.max(nodes < votersMin ? nodes : 0, voters.length)
    const enough = nodes < votersMin || voters.length >= votersMin
    const n = voters.length
    if (!enough) return { tag: 'none', voters: n }
    const halted = voters.filter((voter) => effectiveKind(voter) === 'halted')
    if (halted.length * 2 > electorate) {
      const stage = lowerMedian(halted.map((voter) => stageOf(voter, 'halted'))) ?? 1
      return { tag: 'halted', stage, voters: n }
    }
    const completed = voters.filter((voter) => effectiveKind(voter) === 'completed').length
    if (completed * 2 > electorate) return { tag: 'completed', voters: n }
    const stages = voters.map(reachedStage).toSorted((a, b) => b - a)
    const stage = stages[Math.floor(electorate / 2)]
    return stage === undefined || stage < 1
      ? { tag: 'none', voters: n }
      : { tag: 'stage', stage, voters: n }
  }

  finals(): FinalVerdicts {
    const of = (kind: VerdictKind): readonly StoredVoter[] =>
      this.#order[kind].filter((voter) => effectiveKind(voter) === kind)
    return this.#finals.get(this.version, () => ({
      completed: of('completed').flatMap((voter) => firstVerdict(voter, 'completed') ?? []),
      halted: of('halted').flatMap((voter) => {
        const halt = firstVerdict(voter, 'halted')
        return halt === null ? [] : { ...halt, completion: firstVerdict(voter, 'completed') }
      })
    }))
  }

  views(base: SetRef): readonly SetView[] {
    return this.#views.get(this.version, () =>
      verdictKinds.flatMap((kind, b) => {
        const order = this.#order[kind]
        const members = order.flatMap((voter) => voter.ballots[kind])
        if (members.length === 0) return []
        return [setView({ ...base, b }, members, order[verdictsMax - 1]?.rank)]
      })
    )
  }
}

/** The number of a verdict kind in a set reference. */
export function verdictKindIndex(kind: VerdictKind): number {
  return verdictKinds.indexOf(kind)
}

function firstVerdict({ hex, key, ballots }: StoredVoter, kind: VerdictKind): FinalVerdict | null {
  const [first] = ballots[kind].toSorted((a, b) => a.signedMs - b.signedMs)
  return first === undefined ? null : { hex, key, wire: first.wire, signedMs: first.signedMs }
}

/** A voter's strongest verdict. Signing it twice does not withdraw it, which would undo an outcome. */
function effectiveKind({ ballots }: StoredVoter): VerdictKind | null {
  if (ballots.halted.length > 0) return 'halted'
  if (ballots.completed.length > 0) return 'completed'
  return ballots['widen-to'].length > 0 ? 'widen-to' : null
}

function stageOf({ ballots }: StoredVoter, kind: VerdictKind): number {
  return ballots[kind][0]?.stage ?? 0
}

/** The stage that the rollout has reached according to a voter. */
function reachedStage(voter: StoredVoter): number {
  const kind = effectiveKind(voter)
  return kind === null ? 0 : stageOf(voter, kind)
}

/** Keeps the ballot with the highest stage, or the two of that stage with the lowest ids. */
function strongest(ballots: readonly Ballot[]): readonly Ballot[] {
  const highest = ballots.reduce((stage, ballot) => Math.max(stage, ballot.stage), 0)
  const unique = new Map(
    ballots.filter(({ stage }) => stage === highest).map((ballot) => [ballot.idHex, ballot])
  )
  return [...unique.values()].toSorted((a, b) => (a.idHex < b.idHex ? -1 : 1)).slice(0, 2)
}
