/** Verifies and formats a node's position in the rollout order, for `why --long`. */
import { concat, equal, fromHex, toHex } from '../../../core/base/bytes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import { drawPosition } from '../../../core/evidence/draws.ts'
import type { DrawView, PositionView, WhyView } from '../../../daemon/node/status/views.ts'
import { checkProof, deriveSeed } from '../../../core/trust/draw.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import { formatShare } from '../../../core/base/quantities.ts'

/** The result of recomputing a position from the daemon's response alone. */
export interface PositionCheck {
  /** Whether each drawer's value matches its root in the trust. */
  readonly drawers: readonly { readonly label: string; readonly ok: boolean }[]
  /** Whether the seed follows from the release id and the values. */
  readonly seed: boolean
  /** Whether the position follows from the seed and the node key. */
  readonly place: boolean
}

/** Recomputes seed and position. Malformed input fails the checks. */
export function verifyPosition(release: string, place: PositionView): PositionCheck {
  const drawers = (place.proof ?? []).map((draw) => ({ label: draw.label, ok: isProven(draw) }))
  try {
    const values = (place.proof ?? []).map(({ value }) => fromHex(value))
    const seed = deriveSeed(fromZ32(release), values)
    const u = drawPosition(fromHex(place.seed), fromZ32(place.nodeKey))
    return {
      drawers,
      seed: equal(seed, fromHex(place.seed)),
      place: u.toString(16).padStart(16, '0') === place.u
    }
  } catch (error) {
    if (!isOtaError(error)) throw error
    return { drawers, seed: false, place: false }
  }
}

function isProven({ key, value, index, path, root }: DrawView): boolean {
  const proof = concat([value, ...path].map(fromHex))
  const claim = { root: fromHex(root), first: 0, drawNumber: index }
  try {
    const found = checkProof(proof, { ...claim, key: fromZ32(key) })
    return found !== null && toHex(found) === value
  } catch (error) {
    if (!isOtaError(error)) throw error
    return false
  }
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
      ? ['  no drawer is named: the order could be steered by the drafter']
      : place.proof.map((draw, index) => {
          const ok = mark(check.drawers[index]?.ok === true)
          const value = `value ${draw.index} of anchor ${draw.root.slice(0, 16)}`
          return `  ${ok.padEnd(3)} drawer ${escapeText(draw.label)}: ${value} is ${draw.value}`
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
