/**
 * Counts the signatures of a draft (a statement being signed) against the quorums it needs. Also finds the
 * missing draws: the random values that named signers contribute to a release's rollout order.
 */
import { escapeText } from '../../core/base/format-text.ts'
import { shellQuote } from '../../core/base/shell.ts'
import { equal, toHex, type Bytes, compareText } from '../../core/base/bytes.ts'
import { DelegatingError, OtaError } from '../../core/base/errors.ts'
import { decodeEntry, normaliseEntries } from '../../core/records/authority/signature-entries.ts'
import type { Member, RoleName } from '../../core/records/authority/roles.ts'
import type { Entry, Signature } from '../../core/records/authority/statement.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { trustKeys, countSigners, hasKey, roleMembers } from '../../core/trust/state/quorum.ts'
import { checkProof } from '../../core/trust/draw.ts'
import { draftName, isValidEntry, type Draft } from './request.ts'

export interface TallyOptions {
  /** The newest known trust, which determines the signers. */
  readonly trust: Trust | null
  /** The trust the draft references, used to validate draws. Defaults to `trust`. */
  readonly named?: Trust | null
}

/** Progress towards one required quorum. */
export interface QuorumProgress {
  /** Display qualifier such as "of its own root"; empty if there is one quorum. */
  readonly of: string
  readonly have: number
  readonly need: number
  readonly signers: readonly Member[]
  readonly missing: readonly Member[]
  /** Those of `missing` to ask. A key that the draft drops may be lost or stolen, so it comes last. */
  readonly asked: readonly Member[]
}

export interface SignatureCount {
  /** All must be met. Empty if the trust is unknown. */
  readonly quorums: readonly QuorumProgress[]
  /** Valid entries of eligible keys, in canonical order. */
  readonly entries: readonly Entry[]
  /** Number of valid signatures from ineligible keys. */
  readonly idle: number
  /** Draw signers whose value is missing. */
  readonly drawSigners: readonly Member[]
}

/** Counts distinct eligible keys whose signature verifies over the draft. */
export function tally(
  draft: Draft,
  entries: readonly Entry[],
  options: TallyOptions
): SignatureCount {
  const { trust } = options
  const valid = entries.filter((entry) => isValidEntry(draft.statement, entry))
  const signatures = valid.map(decodeEntry).filter((item) => item !== null)
  const required = requiredQuorums(draft, trust)
  const sides = required.map(({ of, need, members }) => {
    const signed = new Set(signatures.map(hexKey))
    const sorted = members.toSorted((a, b) => compareText(a.label, b.label))
    const signers = sorted.filter((member) => signed.has(hexKey(member)))
    const missing = sorted.filter((member) => !signed.has(hexKey(member)))
    const kept = missing.filter(({ key }) => !isDropped(draft, key))
    const asked = signers.length + kept.length >= need ? kept : missing
    return { of, need, have: signers.length, signers, missing, asked }
  })
  const drawSigners = namedDrawSigners(draft, options.named ?? trust)
  const members = [...required.flatMap((quorum) => quorum.members), ...drawSigners]
  const eligible = new Set(members.map(hexKey))
  const isEligible = (entry: Entry): boolean => {
    const signature = decodeEntry(entry)
    return signature !== null && eligible.has(hexKey(signature))
  }
  const counted = trust === null && sides.length === 0 ? valid : valid.filter(isEligible)
  return {
    quorums: sides,
    entries: normaliseEntries(counted),
    idle: valid.length - counted.length,
    drawSigners: drawSigners.filter((drawSigner) => !hasValue(draft, drawSigner, signatures))
  }
}

function isDropped({ body }: Draft, key: Bytes): boolean {
  return body.tag === 'trust' && !hasKey(body.trust, 'root', key)
}

/** Returns the quorum furthest from its threshold; null if the trust is unknown. */
export function weakestQuorum({ quorums }: SignatureCount): QuorumProgress | null {
  const open = quorums.toSorted((a, b) => a.have - a.need - (b.have - b.need))
  return open[0] ?? null
}

/** Like `weakestQuorum`, among those that `key` has signed. A rotation has two sets of signers. */
export function quorumOfSigner(count: SignatureCount, key: Bytes): QuorumProgress | null {
  const quorums = count.quorums.filter(({ signers }) => signers.some((one) => equal(one.key, key)))
  return weakestQuorum(quorums.length > 0 ? { ...count, quorums } : count)
}

/**
 * Throws `THRESHOLD_NOT_MET` or `DRAW_INCOMPLETE`, listing missing signers. `arg` is the request's
 * command-line name.
 */
export function requireQuorum(draft: Draft, count: SignatureCount, arg: string): void {
  const quorum = weakestQuorum(count)
  if (quorum === null) {
    throw new OtaError('TRUST_GAP', `${draftName(draft)} refers to an unknown trust`, {
      hint: 'join its network first: ota-publish join JOIN'
    })
  }
  const isFirstTrust = equal(draft.id, draft.network)
  const online = isFirstTrust ? '' : '; or commit it with --ask, which needs no files'
  const hint = `ask ${awaitedSigners(count)} to run: ota-publish sign ${shellQuote(arg)}${online}`
  if (quorum.have < quorum.need) throw thresholdError(draft, quorum, hint)
  const drawSigner = count.drawSigners[0]
  if (drawSigner === undefined) return
  throw new DelegatingError(
    'DRAW_INCOMPLETE',
    `${draftName(draft)} lacks the draw value of ${drawSigner.label}`,
    { hint, forOthers: ['sign'] }
  )
}

function thresholdError(draft: Draft, quorum: QuorumProgress, hint: string): OtaError {
  const signedBy = quorum.signers.length === 0 ? '' : ` (${labels(quorum.signers, ', ')})`
  const of = quorum.of === '' ? '' : ` ${quorum.of}`
  const have = `${quorum.have} of ${quorum.need} signatures${of}`
  return new DelegatingError('THRESHOLD_NOT_MET', `${draftName(draft)} has ${have}${signedBy}`, {
    hint,
    forOthers: ['sign'],
    facts: { have: quorum.have, need: quorum.need }
  })
}

/** Lists the members that may sign a draft. */
export function eligibleSigners(draft: Draft, trust: Trust | null): readonly Member[] {
  const members = requiredQuorums(draft, trust).flatMap((quorum) => quorum.members)
  members.push(...namedDrawSigners(draft, trust))
  return [...new Map(members.map((member) => [hexKey(member), member])).values()]
}

interface Group {
  readonly of: string
  readonly need: number
  readonly members: readonly Member[]
}

function requiredQuorums(draft: Draft, trust: Trust | null): readonly Group[] {
  const { body } = draft
  if (body.tag === 'trust') return trustQuorums(body.trust, trust)
  if (trust === null) return []
  return [groupOf(trust, body.tag === 'revoke' ? 'enrol' : 'release', '')]
}

/**
 * The first trust needs every listed key. Later ones need the old and new root quorums.
 */
function trustQuorums(next: Trust, before: Trust | null): readonly Group[] {
  if (next.version === 1) {
    const keys = trustKeys(next)
    const all = next.roles.flatMap((role) => role.members)
    const members = keys.flatMap((key) => all.find((member) => equal(member.key, key)) ?? [])
    return [{ of: '', need: keys.length, members }]
  }
  const own = groupOf(next, 'root', 'of its own root')
  if (before === null) return []
  return [groupOf(before, 'root', `of the root of trust ${before.version}`), own]
}

function groupOf(trust: Trust, role: RoleName, of: string): Group {
  const { need } = countSigners(trust, role, { signers: [] })
  return { of, need, members: roleMembers(trust, role) }
}

function namedDrawSigners(draft: Draft, trust: Trust | null): readonly Member[] {
  if (draft.body.tag !== 'release' || trust === null) return []
  const { drawSigners } = draft.body.release
  const listed = roleMembers(trust, 'draw')
  return listed.filter(({ key }) => drawSigners.some((named) => equal(named, key)))
}

/** A draw value counts only with the same key's valid signature on the release. */
function hasValue(draft: Draft, drawSigner: Member, signatures: readonly Signature[]): boolean {
  if (draft.body.tag !== 'release' || drawSigner.draw === null) return false
  const { drawNumber } = draft.body.release
  const local = signatures.find(({ key }) => equal(key, drawSigner.key))
  if (local === undefined || local.proof === null || drawNumber === null) return false
  return checkProof(local.proof, { key: drawSigner.key, ...drawSigner.draw, drawNumber }) !== null
}

function hexKey({ key }: Pick<Member, 'key'>): string {
  return toHex(key)
}

function labels(members: readonly Member[], separator: string): string {
  return members.map(({ label }) => escapeText(label)).join(separator)
}

/** The members whose signature would bring the draft closer to being complete. */
export function neededSigners(count: SignatureCount): readonly Member[] {
  const open = count.quorums.filter(({ have, need }) => have < need)
  return [...count.drawSigners, ...open.flatMap(({ asked }) => asked)]
}

/** Says whose signatures complete the draft, as in `2 of ben, cy, di`. Empty if it is complete. */
export function awaitedSigners({ quorums, drawSigners }: SignatureCount): string {
  const open = quorums
    .map(({ need, have, asked }) => {
      const members = asked.filter((member) => !isAmong(drawSigners, member))
      return { count: need - have - (asked.length - members.length), members }
    })
    .filter(({ count }) => count > 0)
    .toSorted((a, b) => b.count - a.count || a.members.length - b.members.length)
  // The signers of a trust's one root quorum usually complete the other too.
  const distinct = open.filter(
    ({ members }, at) => at === 0 || !open[0]?.members.every((one) => isAmong(members, one))
  )
  return [{ count: drawSigners.length, members: drawSigners }, ...distinct]
    .filter(({ count }) => count > 0)
    .map(({ count, members }) => someOf(count, members))
    .join(', and ')
}

/** `ben or cy`, `ben and cy`, or `2 of ben, cy, di`. */
export function someOf(count: number, members: readonly Member[]): string {
  const sorted = members.toSorted((a, b) => compareText(a.label, b.label))
  if (count >= members.length) return labels(sorted, ' and ')
  return count === 1 ? labels(sorted, ' or ') : `${count} of ${labels(sorted, ', ')}`
}

function isAmong(members: readonly Member[], { key }: Member): boolean {
  return members.some((member) => equal(member.key, key))
}
