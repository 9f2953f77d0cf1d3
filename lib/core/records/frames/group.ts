/**
 * Frames with which a member asks its group before it stops its app. Sent only to peers with
 * `HELLO_FEATURE.group`. See spec/clusters.md.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import { encodeWhole, struct, tagged, type Infer } from '../codec/codec.ts'
import { inOrder, opt } from '../codec/collections.ts'
import { bool, fixed, id, key, name, oneOf, text } from '../codec/primitives.ts'
import { frameCodec } from './status.ts'

const listedMembersMax = 256

/** Stands for a value of the label that divides a channel into groups. */
const group = opt(fixed(8))

const requestFields = {
  /** Random. Answers quote it, and return along the path that it took. */
  id: fixed(16),
  node: key,
  channel: name,
  /** A `probe` only asks for the members' states. */
  purpose: oneOf(['probe', 'stop']),
  /** The sender has long been waiting for members that are down. */
  isBlocked: bool,
  groupBy: opt(text(32)),
  /** Null asks the whole channel. */
  group,
  /** A digest of the members that the sender knows. Null if it wants no list of them. */
  roster: opt(fixed(8))
}
export type GroupRequest = Infer<typeof request>
export type RequestPurpose = GroupRequest['purpose']
const request = struct({ ...requestFields, signature: fixed(64) })
const signedRequest = tagged('upswell/group-request/1', struct({ network: id, ...requestFields }))

const answerFields = {
  id: fixed(16),
  node: key,
  /** `next`: it serves, but stops before the sender. `elsewhere`: it is in another group. */
  state: oneOf(['available', 'next', 'restarting', 'down', 'elsewhere']),
  group,
  /** The members of the request's group, unless the request's digest matches them. */
  members: inOrder(listedMembersMax, key)
}
export type GroupAnswer = Infer<typeof answer>
export type MemberState = GroupAnswer['state']
const answer = struct({ ...answerFields, signature: fixed(64) })
const signedAnswer = tagged('upswell/group-answer/1', struct({ network: id, ...answerFields }))

/**
 * What a member's app does, beyond its health check.
 *
 * - `rising`, `steady`: no `progress` reading is overdue. With `rising`, one has just risen.
 * - `late`: one is overdue by its usual pace.
 * - `stalled`: it has long been overdue while another member was `rising`.
 * - `crashed`: the main process has exited, and is not healthy again yet.
 */
export type WorkState = (typeof workStates)[number]
const workStates = ['rising', 'steady', 'late', 'stalled', 'crashed'] as const
/** An ordinary list of members has the answering node's key at most once. */
const firstWorkCopies = 2

/**
 * Nodes of 0.34.0 relay answers, and refuse any new field or state. They do ignore repeated members, so
 * an answer gives its `WorkState` by how often it lists its own key.
 */
export function withWorkState(
  { node, members }: Pick<GroupAnswer, 'node' | 'members'>,
  work: WorkState | null
): readonly Bytes[] {
  const length = work === null ? 0 : firstWorkCopies + workStates.indexOf(work)
  const others = members.filter((member) => work === null || !equal(member, node))
  return [...Array.from({ length }, () => node), ...others].slice(0, listedMembersMax)
}

/** Null if the member has no `progress` reading with a pace, or runs 0.34.0. */
export function workStateOf({ node, members }: GroupAnswer): WorkState | null {
  const copies = members.filter((member) => equal(member, node)).length
  return workStates[copies - firstWorkCopies] ?? null
}

export function groupRequestInput(network: Bytes, value: Omit<GroupRequest, 'signature'>): Bytes {
  return encodeWhole(signedRequest, { ...value, network }, 'request')
}

export function groupAnswerInput(network: Bytes, value: Omit<GroupAnswer, 'signature'>): Bytes {
  return encodeWhole(signedAnswer, { ...value, network }, 'answer')
}

export const groupRequestFrame = frameCodec('request', request)
export const groupAnswerFrame = frameCodec('answer', answer)
