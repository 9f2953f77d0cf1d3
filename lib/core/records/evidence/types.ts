/** Types of evidence: records signed by a single key, such as reports, votes and beacons. */
import type { Bytes } from '../../base/bytes.ts'
import type { Infer } from '../codec/codec.ts'
import type { bodies } from './bodies.ts'

/** Wire numbers of evidence statements. */
export const EVIDENCE = {
  enrol: 32,
  outcome: 33,
  census: 34,
  verdict: 35,
  presence: 37,
  trial: 38,
  attest: 48,
  vote: 49,
  brake: 50,
  beacon: 51,
  endorse: 52
} as const

export type EvidenceName = keyof typeof EVIDENCE

type Body<Name extends EvidenceName> = Infer<(typeof bodies)[Name]>

export type Outcome = Body<'outcome'>
export type Cause = Outcome['cause']
export type Metric = Outcome['metrics'][number]
export type Census = Body<'census'>
export type Presence = Body<'presence'>
export type Trial = Body<'trial'>
export type Vote = Body<'vote'>
export type Brake = Body<'brake'>
export type Beacon = Body<'beacon'>

/** The name of a type as `tag`, and its body under that name: `{ tag: 'vote', vote }`. */
export type EvidenceBody = {
  [Name in EvidenceName]: { readonly tag: Name } & Readonly<Record<Name, Body<Name>>>
}[EvidenceName]

/** Evidence before it is timestamped and signed. `ttlS` is in seconds. */
export interface EvidenceDraft {
  /** First 16 bytes of the release id; census: of the anchor; trial: of the change; beacon: zeros. */
  readonly subject: Bytes
  readonly stage: number
  readonly interval: number
  readonly seq: number
  readonly ttlS: number
  readonly body: EvidenceBody
}

export interface Evidence extends EvidenceDraft {
  readonly network: Bytes
  readonly signer: Bytes
  readonly tsS: number
  readonly signature: Bytes
  /** The signed bytes. Their BLAKE2b-256 hash is the id. */
  readonly canonical: Bytes
  /** The encoding used in a PUSH frame. */
  readonly wire: Bytes
}
