/** Drafts the statement that makes verdicts on variables final, whatever happens to the servers. */
import { OtaError } from '../../core/base/errors.ts'
import { changeRefBytes } from '../../core/records/authority/variables.ts'
import { sealValues } from '../../core/trust/private/variable-values.ts'
import {
  changeRef,
  changesByChannel,
  isConfirmation
} from '../../core/trust/state/variable-changes.ts'
import {
  judgedChanges,
  listEarlier,
  verdictToState,
  type FleetView
} from '../../core/variables/current.ts'
import type { Verdict } from '../../core/variables/verdict.ts'
import { toHex } from '../../core/base/bytes.ts'
import { currentTrust, statementHead } from '../drafts/control.ts'
import { createDraft, type Draft } from '../drafts/request.ts'

/** `verdicts` are by reference. It lists every other change that still matters as open. */
export function draftConfirmation(
  fleet: FleetView,
  channel: string,
  verdicts: ReadonlyMap<string, Verdict>
): Draft {
  const { trustState, nowMs } = fleet
  const changes = judgedChanges(fleet, channel)
  const concluded = changes.flatMap(({ known }) => {
    const verdict = verdicts.get(changeRef(known))
    return verdict === undefined ? [] : [{ known, verdict }]
  })
  const last = concluded.at(-1)?.known.body
  if (last === undefined) throw new OtaError('INTERNAL', 'there is no change to confirm')
  const earlier = [
    ...listEarlier(changes)
      .filter(({ ref, verdict }) => verdict !== 'failed' && !verdicts.has(toHex(ref)))
      .map(({ ref }) => ({ ref, verdict: 'open' as const })),
    ...concluded.map(({ known, verdict }) => ({ ref: known.id.slice(0, changeRefBytes), verdict }))
  ]
  const subject = { channel, edits: [], group: last.group, channelKey: last.channelKey }
  const variables = {
    ...subject,
    head: statementHead(currentTrust(trustState), nowMs),
    seq: last.seq,
    earlier,
    sealed: sealValues(trustState.network, subject, []),
    ext: []
  }
  return createDraft(trustState.network, { tag: 'variables', variables })
}

/** One for each channel with verdicts that only reports of servers hold, which a revocation removes. */
export function draftConfirmations(fleet: FleetView): readonly Draft[] {
  return [...changesByChannel(fleet.trustState)].flatMap(([channel, stated]) => {
    const verdicts = judgedChanges(fleet, channel)
      .filter(({ known }) => !isConfirmation(known) && !stated.verdicts.has(changeRef(known)))
      .flatMap((change) => {
        const verdict = verdictToState(change)
        return verdict === null ? [] : [[changeRef(change.known), verdict] as const]
      })
    return verdicts.length === 0 ? [] : [draftConfirmation(fleet, channel, new Map(verdicts))]
  })
}
