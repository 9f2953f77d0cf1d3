/** Warns of counts that only grow, while there is time to act. */
import { escapeText, shellQuote } from '../../core/base/format-text.ts'
import { equal } from '../../core/base/bytes.ts'
import { permanentStatementsMax } from '../../core/base/limits.ts'
import { drawValues } from '../../core/trust/draw.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { nextDrawNumber } from './release.ts'

const warnedShare = 0.75

export function limitWarnings(trustState: TrustState): readonly string[] {
  const { trust } = trustState
  if (trust === null) return []
  const next = nextDrawNumber(trustState)
  const warnings = roleMembers(trust.body, 'draw').flatMap(({ label, draw }) => {
    const used = next - (draw?.first ?? 0)
    if (used < warnedShare * drawValues) return []
    const name = escapeText(label)
    return `draw signer "${name}" has ${Math.max(0, drawValues - used)} values left; replace its key: ota-publish trust rotate --drop ${shellQuote(name)} --add CARD`
  })
  const permanent = [
    trustState.controls.filter(({ body }) => body.action !== 'widen'),
    trustState.releases.filter(({ body }) => body.floor.tag !== 'none'),
    trustState.eras
  ].map((all) => all.filter(({ body }) => equal(body.head.trustId, trust.id)).length)
  const most = Math.max(...permanent)
  if (most < warnedShare * permanentStatementsMax) return warnings
  return [
    ...warnings,
    `trust ${trust.body.version} has used ${most} of its ${permanentStatementsMax} pauses, aborts, floors or eras; a new trust starts again: ota-publish trust propose`
  ]
}
