import { equal, toHex, type Bytes } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import { PPM, SECOND } from '../base/units.ts'
import { placeOf } from '../crowd/draws.ts'
import { codeOf } from '../cutover/reasons.ts'
import type { Op } from '../cutover/state.ts'
import { standings, type AgainstId, type Answer } from '../rollout/decide/against.ts'
import { judgedOf } from '../rollout/decide/facts.ts'
import { waypoints } from '../rollout/decide/waypoints.ts'
import type { Believed } from '../trust/belief/believed.ts'
import { releaseSeed } from '../trust/belief/drawers.ts'
import type { KnownRelease } from '../trust/belief/known.ts'
import { compareOrder } from '../trust/belief/order.ts'
import { releaseOf } from '../trust/belief/settle.ts'
import { fromName, toName } from '../trust/names.ts'
import { drawProof } from '../trust/views/draw-proof.ts'
import { queuedView, queueText } from './queued.ts'
import type { Shown } from './shown.ts'
import type { ConditionView, FetchView, PlaceView, WhyView } from './views.ts'

/**
 * `why` as a value: about the release the node would take next, or about another one, of which
 * only what stands against it by itself is said.
 */
export function whyOf(shown: Shown, about: Bytes | null): WhyView {
  const { decision, state } = shown
  const { believed } = shown.moment
  const id = about ?? decision?.about ?? null
  if (decision === null || id === null) return whyNothing(believed)
  const release = toName(id)
  const known = releaseOf(believed, id)
  const label = known?.body.label ?? ''
  const isNext = decision.about !== null && equal(decision.about, id)
  const judged = isNext ? decision.conditions : ownConditions(shown, known)
  const said = quarantined(shown, release, judged)
  const conditions = fetchedBy(shown, release, blockedBy(shown, release, said))
  const first = conditions.find(({ ok }) => ok === false) ?? null
  const isRunning = state.pointer?.release === release
  const doing = isRunning ? 'running' : first === null ? 'ready' : 'waiting'
  const tried = triedText(shown, release)
  const queued = about === null ? queuedView(shown) : null
  const reason = isRunning ? runningText(label, conditions) : (tried ?? first?.text ?? label)
  return {
    release,
    label,
    state: doing,
    sentence: `${doing}: ${reason}`,
    first: first?.id ?? null,
    conditions,
    place: known === null ? null : placeView(shown, known),
    nextAtMs: isNext ? decision.untilMs : null,
    ...(queued !== null && queued.release !== release && { queued }),
    ...(doing === 'waiting' && hintFor(shown, first))
  }
}

function hintFor(shown: Shown, first: ConditionView | null): Pick<WhyView, 'hint'> {
  if (first?.code === 'TRUST_UNSETTLED') return { hint: byCheckpoint }
  return isAlone(shown, first) ? { hint: byHand } : {}
}

/** Whoever hears no fleet waits for a turn that may never come. */
function isAlone({ wire }: Shown, first: ConditionView | null): boolean {
  return wire.peers().length === 0 && first !== null && turns.includes(first.id)
}

const turns = ['queue', 'place', 'shadow', 'gate', 'jitter']
const byHand = 'no peer is here; if none is to come, take it out of its turn: ota-node apply --now'

const byCheckpoint =
  'the whole join string, NETWORK@N:ID, needs one source only: run --network with it'

/** What is done with a release past waiting. */
const TRIED: Readonly<Partial<Record<string, string>>> = {
  snapshot: 'its state is tried on a copy',
  migrated: 'it is tried in a shadow, beside what runs',
  shadow: 'it is tried in a shadow, beside what runs',
  checked: 'it passed its trial beside what runs',
  cutover: 'it is taking over'
}

function triedText({ state: { op } }: Shown, release: string): string | null {
  return op?.release === release ? (TRIED[op.state] ?? null) : null
}

/** Whose turn it is and whose bytes are not here starts all the same only when they are. */
function fetchedBy(
  { state: { op }, coming }: Shown,
  release: string,
  conditions: readonly ConditionView[]
): readonly ConditionView[] {
  if (op?.release !== release || op.state !== 'admitted') return conditions
  const asked = op.tries === 1 ? 'once' : `${op.tries} times`
  const text =
    op.tries === 0 || coming !== null
      ? `its bytes are on their way${shareOf(coming)}`
      : `nobody who can be reached has its bytes: asked ${asked}, and again soon`
  const lacks = { id: 'ready', ok: false, text } as const
  return [...conditions.filter(({ id }) => id !== 'ready'), lacks]
}

function shareOf(coming: FetchView | null): string {
  if (coming === null || coming.bytesNeeded === 0) return ''
  return `, ${Math.floor((100 * coming.bytes) / coming.bytesNeeded)} % are here`
}

/** Why it is in quarantine, by its code; a disk that is too full is said with its figures. */
function quarantined(
  { lacks, state }: Shown,
  release: string,
  conditions: readonly ConditionView[]
): readonly ConditionView[] {
  const lacking = lacks.get(release)
  const room = lacking && `${lacking}: it goes on by itself when there is room`
  const told = state.quarantine.filter((one) => one.active && one.release === release)
  return conditions.map((one) => {
    if (one.id !== 'quarantine') return one
    const found = told.find(({ why }) => one.text === `quarantined: ${why}`)
    return { ...one, text: room ?? (found === undefined ? one.text : quarantineText(found)) }
  })
}

/** A rehearsal that must be and cannot be here: the release waits, and says so (edge 27). */
function blockedBy(
  { state: { op } }: Shown,
  release: string,
  conditions: readonly ConditionView[]
): readonly ConditionView[] {
  if (op?.release !== release || op.state !== 'waiting') return conditions
  if (op.reason === 'pause') return pausesTooLong(op, conditions)
  if (op.reason !== 'unavailable') return conditions
  const lacks = [
    op.shadow === 'require' && op.verdicts?.shadow !== 'pass' ? 'a shadow' : null,
    op.phoneHome === 'require' && op.verdicts?.phoneHome !== 'pass' ? 'a look at its network' : null
  ].filter((one) => one !== null)
  const what = lacks.length === 0 ? 'a rehearsal' : lacks.join(' and ')
  const text = `${what} is required, but was skipped or inconclusive: see ota-node doctor`
  return conditions.map((one) =>
    one.id === 'shadow' ? { id: one.id, ok: false, text, code: 'NOT_ELIGIBLE' } : one
  )
}

/** It would serve nobody for longer than its own word allows: that is for a quiet hour. */
function pausesTooLong(
  { pauseMs, maxPauseMs }: Pick<Op, 'pauseMs' | 'maxPauseMs'>,
  conditions: readonly ConditionView[]
): readonly ConditionView[] {
  const [took, most] = [pauseMs, maxPauseMs ?? 0].map((ms) => `${(ms / SECOND).toFixed(1)} s`)
  const text =
    `nobody would be served for ${took}, and it allows ${most} at most: ` +
    'it waits for a maintenance window or `ota-node apply`'
  return conditions.map((one) => (one.id === 'window' ? { id: one.id, ok: false, text } : one))
}

function whyNothing(believed: Believed): WhyView {
  const hasTrust = believed.trust !== null
  const sentence = hasTrust ? 'there is no release' : 'waiting for the first trust of the network'
  const none = { release: null, label: '', first: null, conditions: [], place: null }
  return { ...none, nextAtMs: null, state: 'waiting', sentence }
}

/** What has happened is never judged again: it stays, and says what it would lack today (S19). */
function runningText(label: string, conditions: readonly ConditionView[]): string {
  const short = conditions.find(({ id, ok }) => id === 'signatures' && ok === false)
  return short === undefined
    ? label
    : `${label}, which stays; installed again it needs more: ${short.text}`
}

/** Null while a named drawer's value is missing: nobody knows the order yet. */
function seedOf(known: KnownRelease): Bytes | null {
  try {
    return releaseSeed(known)
  } catch (error) {
    if (isOtaError(error, 'DRAW_INCOMPLETE')) return null
    throw error
  }
}

/**
 * Where this node stands in the order of a release, with all that is needed to compute it again:
 * the seed from the draw values, the place from seed and key (docs/gate.md, draws).
 */
function placeView({ moment, options }: Shown, known: KnownRelease): PlaceView | null {
  const seed = seedOf(known)
  if (seed === null) return null
  const u = placeOf(seed, options.pair.key)
  const proof = drawProof(moment.believed, known)
  return {
    ppm: Number((u * BigInt(PPM)) >> 64n),
    u: u.toString(16).padStart(16, '0'),
    seed: toHex(seed),
    nodeKey: toName(options.pair.key),
    proof:
      proof === null
        ? null
        : proof.named.map(({ label, key, value, index, path, root }) => ({
            label,
            key: toName(key),
            value: toHex(value),
            index,
            path: path.map(toHex),
            root: toHex(root)
          }))
  }
}

/** What stands against a release that is not the next one here. */
function ownConditions(shown: Shown, known: KnownRelease | null): readonly ConditionView[] {
  if (known === null) return []
  const { moment, decision, options, state } = shown
  const halted = decision?.halted.some((other) => equal(other, known.id)) ?? false
  const near = { first: state.pointer === null, halted }
  const said = standings(moment, judgedOf(moment.believed, known), near)
  const of = (id: AgainstId): ConditionView => ({ id, ...(said[id] satisfies Answer) })
  const offered = known.body.artifacts.map(({ platform }) => platform)
  const isOffered = offered.includes(options.platform)
  return [
    of('trust'),
    of('signatures'),
    orderOf(shown, known),
    of('equal'),
    quarantineOf(shown, known),
    of('abort'),
    of('floor'),
    of('pause'),
    of('brake'),
    queueOf(shown, known),
    of('attestations'),
    of('votes'),
    of('endorsement'),
    { id: 'platform', ok: isOffered, text: `${options.platform}, offered: ${offered.join(', ')}` },
    { id: 'channel', ok: known.body.channel === options.channel, text: known.body.channel },
    ...barriersOf(shown, known),
    unfitOf(shown, known),
    ...operatorConditions(shown, known)
  ]
}

function queueOf(shown: Shown, known: KnownRelease): ConditionView {
  const text = queueText(shown, known)
  return { id: 'queue', ok: text === null, text: text ?? 'not queued' }
}

function barriersOf({ moment, state }: Shown, { body }: KnownRelease): readonly ConditionView[] {
  const running = state.pointer === null ? null : fromName(state.pointer.release)
  const said = waypoints({ believed: moment.believed, running }, body.policy)
  return [
    { id: 'barrier', ...said.barrier },
    { id: 'dead-end', ...said['dead-end'] }
  ]
}

function unfitOf({ unfit }: Shown, { id }: KnownRelease): ConditionView {
  const name = toName(id)
  const found = unfit.find(({ release }) => release === name)
  return {
    id: 'requirements',
    ok: found === undefined,
    text: found?.text ?? 'nothing is known to be lacking'
  }
}

function operatorConditions(
  { state, words }: Shown,
  { id }: KnownRelease
): readonly ConditionView[] {
  const name = toName(id)
  const isSkipped = words.skipped.includes(name)
  const isPinned = words.pinned !== null && words.pinned !== name
  const holdText = state.held ? 'held here' : isSkipped ? 'skipped' : 'no hold'
  const pinText = words.pinned === null ? 'no pin' : `pinned to ${words.pinned.slice(0, 8)}`
  return [
    { id: 'hold', ok: !state.held && !isSkipped, text: holdText },
    { id: 'pin', ok: !isPinned, text: pinText }
  ]
}

function orderOf({ moment, state }: Shown, known: KnownRelease): ConditionView {
  const running = state.pointer && releaseOf(moment.believed, fromName(state.pointer.release))
  const isOlder = running ? compareOrder(known.body, running.body) < 0 : false
  return { id: 'order', ok: !isOlder, text: isOlder ? 'older than what runs here' : 'not older' }
}

function quarantineOf({ state }: Shown, { id }: KnownRelease): ConditionView {
  const name = toName(id)
  const found = state.quarantine.find(({ active, release }) => active && release === name)
  const text = found === undefined ? 'not quarantined' : quarantineText(found)
  return { id: 'quarantine', ok: found === undefined, text }
}

function quarantineText({ why, code }: Shown['state']['quarantine'][number]): string {
  return `quarantined: ${why}, ${codeOf(code)}`
}
