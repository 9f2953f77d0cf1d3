/** Shows a change of variables, and who can read it. */
import { OtaError } from '../../../core/base/errors.ts'
import { escapeText, listFirst, pluralize } from '../../../core/base/format-text.ts'
import { toHex } from '../../../core/base/bytes.ts'
import { changeRef, channelChanges } from '../../../core/trust/state/variable-changes.ts'
import { isForced, type VariableChange } from '../../../core/records/authority/variables.ts'
import { openValues } from '../../../core/trust/private/variable-values.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import type { LoadedDraft } from '../../../publisher/operations/sign.ts'
import { awaitsRekey, exposedNames, readersOf } from '../../../publisher/variables/readers.ts'
import type { Output } from '../../shared/output.ts'
import type { CommandContext } from '../../shared/program.ts'
import { readUserFile } from '../io.ts'
import { openReaderKey } from '../open-reader.ts'
import { issuedLines } from '../review/trust.ts'
import { parseAssignments } from './read-assignments.ts'

const shownMax = 8

export function readerLines(out: Output, trustState: TrustState | null, channel: string): string[] {
  const readers = trustState && readersOf(trustState, channel)
  if (trustState === null || readers === null)
    return ['readers: unknown, since this home lacks the key record']
  const { signers, invites, excluded } = readers
  const listed = (keys: readonly Uint8Array[]): string =>
    `${pluralize(keys.length, 'invite')} (${listFirst(
      keys.map((key) => out.id(key)),
      shownMax
    )})`
  const servers =
    invites.length === 0
      ? 'no node yet'
      : `the holders of ${listed(invites)}, and their nodes on ${channel}`
  return [
    `readable by: ${signers.map(escapeText).join(', ')}; ${servers}`,
    ...(awaitsRekey(trustState, channel)
      ? [
          'also readable by: the nodes of other channels, until an enroller runs "ota-publish rekey"'
        ]
      : []),
    ...(excluded.length > 0 ? [`not readable by: the nodes of ${listed(excluded)}`] : [])
  ]
}

/** The verdicts that the change makes final, which its signers vouch for too. */
function verdictLines(
  { channel, earlier }: VariableChange,
  trustState: TrustState | null
): string[] {
  const held = trustState && channelChanges(trustState, channel)
  const stated = earlier.filter(({ verdict }) => verdict !== 'open')
  const refs = new Set(held?.changes.map(changeRef))
  const unknown = stated.filter(({ ref }) => !refs.has(toHex(ref))).length
  const lines = (held?.changes ?? []).flatMap((known) => {
    const { seq, edits } = known.body
    const verdict = stated.find(({ ref }) => toHex(ref) === changeRef(known))?.verdict
    if (verdict === undefined || edits.length === 0) return []
    if (verdict === held?.verdicts.get(changeRef(known))) return []
    const names = listFirst(
      edits.map(({ name }) => name),
      shownMax
    )
    return [`states that change ${seq} (${names}) has ${verdict}`]
  })
  if (unknown === 0) return lines
  return [...lines, `states the verdict on ${pluralize(unknown, 'change')} that this home lacks`]
}

export function describeChange(out: Output, change: VariableChange, trustState: TrustState | null) {
  const { channel, seq, edits, head } = change
  const readers = trustState && readersOf(trustState, channel)
  const named = (isUnset: boolean): string[] =>
    edits.filter(({ action }) => (action === 'unset') === isUnset).map(({ name }) => name)
  const [set, unset] = [named(false), named(true)]
  const { long } = out.options
  const usualTrial = long ? ['one node tries it first'] : []
  const lines = [
    ...(set.length > 0 ? [`sets ${set.join(', ')}`] : []),
    ...(unset.length > 0 ? [`removes ${unset.join(', ')}`] : []),
    ...verdictLines(change, trustState),
    ...readerLines(out, trustState, channel),
    ...(isForced(change) ? ['it applies without a trial'] : usualTrial)
  ]
  return {
    data: { channel, seq, set, unset, readers: readers && { ...readers } },
    lines: [
      `change ${seq} of the variables of ${channel}`,
      ...lines.map((line) => `  ${line}`),
      ...issuedLines(out, head)
    ]
  }
}

/** `--values FILE`: throws `BUILD_MISMATCH` unless the signer's own file has every value of the change. */
export async function compareValues(
  context: CommandContext,
  { publisher, trustState, trust }: LoadedDraft,
  change: VariableChange,
  path: string
): Promise<void> {
  const own = parseAssignments(context, await readUserFile(publisher, path), path)
  const reader = trust && (await openReaderKey(context, publisher, trust))
  const values = reader && trustState && openValues(trustState, change, reader)
  if (!values)
    throw new OtaError('NO_KEY', 'this key cannot decrypt the change', {
      hint: 'sync this home with: ota-publish status'
    })
  const different = change.edits.filter(
    ({ name, action }, index) =>
      action !== 'unset' && own.find((one) => one.name === name)?.value !== values[index]
  )
  if (different.length > 0)
    throw new OtaError(
      'BUILD_MISMATCH',
      `${path} lacks the value of ${different.map(({ name }) => name).join(', ')}`
    )
  context.out.note(`the values match ${path}`)
}

/** `invites` is null for a signer. */
export function warnOfExposedVariables(
  out: Output,
  trustState: TrustState,
  invites: readonly Uint8Array[] | null
): void {
  const who = invites === null ? 'a removed signer' : 'a revoked node'
  for (const [channel, names] of exposedNames(trustState, invites)) {
    const flag = channel === 'stable' ? '' : ` --channel ${channel}`
    out.warn(
      `${who} keeps the values that it could read. Unless you trust it, rotate ${names.join(', ')} with: ota-publish env set NAME${flag}`
    )
  }
}
