/** Drafts a change of a channel's variables. It reads none of the current values. */
import { textBytes, toHex } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { envFileVariablesMax, variableChangeBytesMax } from '../../core/base/limits.ts'
import { earlierGroupsMax } from '../../core/records/authority/key-record.ts'
import { forcedChange, type VariableEdit } from '../../core/records/authority/variables.ts'
import type { BoxPair } from '../../core/trust/private/box.ts'
import { channelPair, openChannelKeys } from '../../core/trust/private/channel-boxes.ts'
import { sealValues } from '../../core/trust/private/variable-values.ts'
import { allChanges } from '../../core/trust/state/variable-changes.ts'
import {
  currentNames,
  judgedChanges,
  listEarlier,
  type FleetView
} from '../../core/variables/current.ts'
import { currentTrust, statementHead } from '../drafts/control.ts'
import { createDraft, type Draft } from '../drafts/request.ts'
import { requireUsableRecord } from '../private/usable-record.ts'

/** The key record must have room for the keys of releases too. */
const groupsMax = earlierGroupsMax - 32
/** What a name, a value and an earlier change take beyond their text. */
const overheadBytes = { edit: 5, earlier: 17 }

export interface Assignment extends VariableEdit {
  /** Empty for `unset`. */
  readonly value: string
}

/** Throws `STALE_KEYS` if an enroller must act first, and `OVER_LIMIT`. */
export function draftChange(
  fleet: FleetView,
  { channel, isForced }: { readonly channel: string; readonly isForced: boolean },
  assignments: readonly Assignment[],
  reader: BoxPair
): Draft {
  const { trustState, nowMs } = fleet
  const record = requireUsableRecord(trustState, 'variables')
  const [seed] = openChannelKeys(record, reader).secrets
  if (seed === undefined) {
    throw new OtaError('STALE_KEYS', 'the key record gives this signer no key for variables', {
      hint: 'an enroller with this version of Upswell runs: ota-publish rekey'
    })
  }
  const changes = judgedChanges(fleet, channel)
  const earlier = listEarlier(changes)
  checkLimits(fleet, [...currentNames(changes).keys()], assignments, earlier.length)
  const edits = assignments.map(({ name, action }) => ({ name, action }))
  const subject = {
    channel,
    edits,
    group: record.group,
    channelKey: channelPair(seed, channel).key
  }
  const variables = {
    ...subject,
    head: statementHead(currentTrust(trustState), nowMs),
    seq: Math.max(0, ...changes.map(({ known }) => known.body.seq)) + 1,
    earlier,
    sealed: sealValues(
      trustState.network,
      subject,
      assignments.map(({ value }) => value)
    ),
    ext: isForced ? [forcedChange] : []
  }
  return createDraft(trustState.network, { tag: 'variables', variables })
}

function checkLimits(
  { trustState }: FleetView,
  current: readonly string[],
  assignments: readonly Assignment[],
  earlier: number
): void {
  const kept = current.filter((name) => !assignments.some((one) => one.name === name))
  const count = kept.length + assignments.filter(({ action }) => action !== 'unset').length
  if (count > envFileVariablesMax) {
    throw new OtaError(
      'OVER_LIMIT',
      `the channel would have ${count} variables, at most ${envFileVariablesMax}`
    )
  }
  const bytes = assignments.reduce(
    (sum, { name, value }) => sum + textBytes(name + value) + overheadBytes.edit,
    0
  )
  const room = variableChangeBytesMax - earlier * overheadBytes.earlier
  if (bytes > room) {
    const hint =
      assignments.length > 1
        ? 'import them in several parts'
        : "put it in a file in the nodes' config folder"
    throw new OtaError('OVER_LIMIT', `the change has ${bytes} bytes, and at most ${room} fit`, {
      hint
    })
  }
  const groups = new Set(allChanges(trustState).map(({ body }) => toHex(body.group)))
  if (groups.size >= groupsMax && assignments.length === 1 && assignments[0]?.action !== 'unset') {
    throw new OtaError(
      'OVER_LIMIT',
      `the variables are encrypted with ${groups.size} different keys`,
      {
        hint: 'set many of them again in one change, with: ota-publish env import FILE'
      }
    )
  }
}
