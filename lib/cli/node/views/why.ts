import type { Failure } from '../../../host/deploy/diagnostics/failure-store.ts'
import type {
  WhyView,
  DrawView,
  PositionView,
  QueuedView
} from '../../../daemon/node/views/views.ts'
import { escapeText, formatTable, messageWithErrno } from '../../../core/base/format-text.ts'
import type { ParamsChange } from '../../../daemon/status/app-params.ts'
import {
  printable,
  detailLines,
  type ShownFailure
} from '../../../daemon/status/failure-details.ts'
import { concat, equal, fromHex, toHex } from '../../../core/base/bytes.ts'
import { isOtaError, orNull } from '../../../core/base/errors.ts'
import { drawPosition } from '../../../core/evidence/draws.ts'
import { checkProof, deriveSeed } from '../../../core/trust/draw.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import { formatShare } from '../../../core/base/quantities.ts'
import { formatTime } from '../../../host/system/date-time.ts'
import type { ReleaseDetails } from '../../../daemon/status/release-details.ts'
import { withoutSignersAdvice } from './operator-hints.ts'
import { formatParamChanges } from './deployment.ts'

/** The response to `GET /why` on the control socket. */
export interface NodeWhy extends WhyView {
  /** Absent or null if the release changes no parameters, or that is not known yet. */
  readonly params?: ParamsChange | null
  /** The shadow report as lines. Older daemons omit this and `failures`. */
  readonly shadow?: readonly string[]
  readonly inconclusiveShadow?: readonly string[] | null
  readonly failures?: readonly Failure[]
  readonly finding?: ShownFailure
  readonly refusedVariables?: ShownFailure
  readonly checkFailures?: readonly ShownFailure[]
  /** Present if the request names a release. */
  readonly details?: ReleaseDetails
  /** Set in a public or open network, whose operators have no keys. */
  readonly isPublic?: true
}

/** Formats the answer of `ota-node why` for those who operate this node. */
export function formatWhy(view: NodeWhy, options: { readonly long: boolean }): readonly string[] {
  const lines = whyLines(view, options)
  return view.isPublic === true ? lines.map(withoutSignersAdvice) : lines
}

/**
 * A summary, then the unmet and unchecked conditions. With `long`, lists
 * every condition in evaluation order, then the node's rollout position and its proof.
 */
function whyLines(view: NodeWhy, { long }: { readonly long: boolean }): readonly string[] {
  const { conditions, params, queued } = view
  const next = queued === undefined ? [] : [`next: ${formatQueuedRelease(queued)}`]
  const head = [
    escapeText(view.sentence),
    ...(view.ground ? [`ground: ${escapeText(view.ground.text)}`] : []),
    ...(view.analysis ? [`analysis: ${escapeText(view.analysis.text)}`] : []),
    ...(view.decision ? [`decision: ${escapeText(view.decision.text)}`] : []),
    ...next,
    ...(params == null ? [] : formatParamChanges(params))
  ]
  const shadow = shadowLines(view, long).map(
    (line, index) => `${index === 0 ? '' : '  '}${printable(line)}`
  )
  const failures = [
    ...(view.failures ?? []),
    ...(view.finding ? [view.finding] : []),
    ...(view.refusedVariables ? [view.refusedVariables] : []),
    ...(view.checkFailures ?? [])
  ]
  const causes = [...shadow, ...formatTable(failureRows(failures, [view]))]
  if (long) return [...head, ...formatConditions(conditions), ...formatPosition(view), ...causes]
  // Unchecked conditions no longer matter once the release is running.
  const shownResults = view.state === 'running' ? [false] : [false, null]
  const unmet = conditions.filter(({ ok }) => shownResults.some((result) => result === ok))
  const met = conditions.length - unmet.length
  const rest = met === 0 ? [] : [`  ok  ${met} more; --long lists them, and the place of this node`]
  return [...head, ...formatConditions(unmet), ...rest, ...causes]
}

/** An app that cannot reach its database from the shadow run prints errors that mean nothing. */
function shadowLines(view: NodeWhy, isLong: boolean): readonly string[] {
  const { shadow: lines = [] } = view
  const report = view.inconclusiveShadow ?? null
  if (isLong || report === null || report.length === lines.length) return lines
  return [...report, "--long shows the app's output"]
}

/** One line per condition. Adjacent unchecked conditions with the same text share a line. */
function formatConditions(conditions: WhyView['conditions']): readonly string[] {
  const lines: string[] = []
  let unchecked: string[] = []
  const flush = (text: string): void => {
    if (unchecked.length > 0) lines.push(`  ?   ${unchecked.join(', ')} (${escapeText(text)})`)
    unchecked = []
  }
  for (const [index, { id, ok, text }] of conditions.entries()) {
    if (ok === null) {
      unchecked.push(id)
      if (conditions[index + 1]?.ok !== null || conditions[index + 1]?.text !== text) flush(text)
    } else lines.push(`  ${mark(ok).padEnd(3)} ${escapeText(text)}`)
  }
  return lines
}

/** The result of recomputing a position from the daemon's response alone. */
interface PositionCheck {
  /** Whether each draw signer's value matches its root in the trust. */
  readonly drawSigners: readonly { readonly label: string; readonly ok: boolean }[]
  /** Whether the seed follows from the release id and the values. */
  readonly seed: boolean
  /** Whether the position follows from the seed and the node key. */
  readonly place: boolean
}

/** Recomputes seed and position. Malformed input fails the checks. */
export function verifyPosition(release: string, place: PositionView): PositionCheck {
  const drawSigners = (place.proof ?? []).map((draw) => ({ label: draw.label, ok: isProven(draw) }))
  try {
    const values = (place.proof ?? []).map(({ value }) => fromHex(value))
    const seed = deriveSeed(fromZ32(release), values)
    const u = drawPosition(fromHex(place.seed), fromZ32(place.nodeKey))
    return {
      drawSigners,
      seed: equal(seed, fromHex(place.seed)),
      place: u.toString(16).padStart(16, '0') === place.u
    }
  } catch (error) {
    if (!isOtaError(error)) throw error
    return { drawSigners, seed: false, place: false }
  }
}

function isProven({ key, value, index, path, root }: DrawView): boolean {
  const proof = concat([value, ...path].map(fromHex))
  const claim = { root: fromHex(root), first: 0, drawNumber: index }
  const found = orNull(() => checkProof(proof, { ...claim, key: fromZ32(key) }))
  return found !== null && toHex(found) === value
}

function mark(ok: boolean): string {
  return ok ? 'ok' : 'no'
}

/** Formats the position, its proof and the formula for reproducing it. */
export function formatPosition({ release, place }: WhyView): readonly string[] {
  if (release === null || place === null) return []
  const check = verifyPosition(release, place)
  const drawn =
    place.proof === null
      ? ['  no draw signer is named: the order could be steered by the drafter']
      : place.proof.map((draw, index) => {
          const ok = mark(check.drawSigners[index]?.ok === true)
          const value = `value ${draw.index} of anchor ${draw.root.slice(0, 16)}`
          return `  ${ok.padEnd(3)} draw signer ${escapeText(draw.label)}: ${value} is ${draw.value}`
        })
  return [
    `place ${formatShare(place.ppm)} of the order`,
    ...drawn,
    `  ${mark(check.seed).padEnd(3)} seed  ${place.seed}`,
    `  ${mark(check.place).padEnd(3)} place ${place.u}  of node ${place.nodeKey}`,
    '  check: seed = H("seed", release id, values in key order)',
    '         place = first 8 bytes of H("cohort", seed, node key)',
    '         H(tag, f…) = BLAKE2b-256(lp("upswell/1/crowd/" + tag) lp(f)…), lp: u32le length first'
  ]
}

type Labelled = { readonly release: string | null; readonly label: string } | null

/** Formats recent failures as table rows for `status` and `why`. `releases` give their labels. */
export function failureRows(
  failures: readonly ShownFailure[] = [],
  releases: readonly Labelled[] = []
): (readonly [string, string])[] {
  const shown = new Set<string>()
  return failures.flatMap((failure) => {
    const { release, atMs, source } = failure
    const name = releases.find((one) => one?.release === release)?.label || release.slice(0, 8)
    const cause = printable(messageWithErrno(failure))
    const head = `${escapeText(name)} ${source} at ${formatTime(atMs)}: ${cause}`
    const details = detailLines(failure, shown).map((line) => ['', line] as const)
    return [['failure', head] as const, ...details]
  })
}

/** Formats a release that is waiting for another rollout to finish. */
export function formatQueuedRelease({ release, label, text, behind }: QueuedView): string {
  const skip =
    behind === undefined
      ? ''
      : `; publishers skip the queue with --supersedes ${behind.slice(0, 8)}`
  return `${escapeText(label)}  ${release.slice(0, 8)}  ${escapeText(text)}${skip}`
}
