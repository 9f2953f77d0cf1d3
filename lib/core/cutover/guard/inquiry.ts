/**
 * Mutual exclusion for stopping an app in a cluster: a member (node) asks all others first, and an inquiry is
 * its record of their answers. No shared clock, lease or lock is needed, because a member that lets another
 * stop discards the answers that it has collected itself. See spec/clusters.md. Times are on the monotonic
 * clock.
 */
import type { MemberState, RequestPurpose, WorkState } from '../../records/frames/group.ts'
import type { AppState } from './app-state.ts'
import { idleRank } from './progress.ts'

/** One of this node's requests. */
export interface Asked {
  /** Counts from 1. */
  readonly number: number
  readonly atMs: number
}

export interface Answer {
  readonly state: MemberState
  readonly work?: WorkState | null
  readonly to: Asked
  /** The members of the group that the answering node knows, by their keys in hex. */
  readonly members: readonly string[]
}

/** What a node has found out since it began to ask. */
export interface Inquiry {
  readonly purpose: RequestPurpose
  readonly sinceMs: number
  /** The number of the newest request. */
  readonly asked: number
  /** Answers to the requests up to this number permit nothing. */
  readonly cancelled: number
  /** Each member's newest answer. */
  readonly answers: ReadonlyMap<string, Answer>
}

export function beginInquiry(purpose: RequestPurpose, nowMs: number): Inquiry {
  return { purpose, sinceMs: nowMs, asked: 0, cancelled: 0, answers: new Map() }
}

/** A `probe` request only asks for health, so a change of purpose voids earlier permissions. */
export function withPurpose(inquiry: Inquiry, purpose: RequestPurpose): Inquiry {
  return inquiry.purpose === purpose ? inquiry : { ...inquiry, purpose, cancelled: inquiry.asked }
}

export function nextRequest(inquiry: Inquiry, nowMs: number): [Inquiry, Asked] {
  const asked = inquiry.asked + 1
  return [
    { ...inquiry, asked },
    { number: asked, atMs: nowMs }
  ]
}

export function withAnswer(inquiry: Inquiry, member: string, answer: Answer): Inquiry {
  if (answer.to.number <= (inquiry.answers.get(member)?.to.number ?? 0)) return inquiry
  return { ...inquiry, answers: new Map(inquiry.answers).set(member, answer) }
}

export interface Responder {
  readonly key: string
  readonly app: AppState
  readonly work?: WorkState | null
  /** Whether its turn in a rollout has begun, so that it will soon ask to stop. */
  readonly isPreparing: boolean
  /** Its app fails, and it takes turns with other members whose apps fail. */
  readonly isGoingBack?: boolean
  readonly inquiry: Inquiry | null
}

/** The answer to another member's request, and the responder's inquiry afterwards. */
export function answerRequest(
  { key, app, work, isPreparing, isGoingBack = false, inquiry }: Responder,
  request: { readonly key: string; readonly purpose: RequestPurpose }
): { readonly state: MemberState; readonly inquiry: Inquiry | null } {
  if (app === 'switching' || app === 'starting') return { state: 'restarting', inquiry }
  const isAsking = inquiry?.purpose === 'stop'
  const state = app === 'serving' ? 'available' : 'down'
  // This node waits for a member that does less work, so it must not make that member wait in turn.
  const givesWay = idleRank(inquiry?.answers.get(request.key)?.work) > idleRank(work)
  const mayGoFirst = state === 'available' && !givesWay
  if (request.purpose === 'probe')
    return { state: mayGoFirst && (isAsking || isPreparing) ? 'next' : state, inquiry }
  if (!isAsking) return { state, inquiry }
  // If both want to stop, the lower key goes first. Otherwise they could cancel each other's requests for
  // ever.
  if (key < request.key && mayGoFirst) return { state: 'next', inquiry }
  if (key < request.key && isGoingBack) return { state: 'restarting', inquiry }
  return { state, inquiry: { ...inquiry, cancelled: inquiry.asked } }
}
