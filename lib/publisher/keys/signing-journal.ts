/** A per-key journal that prevents signing two statements with the same number. */
import { fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Body } from '../../core/records/authority/statement.ts'
import { toZ32, toShortZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import type { Disk } from '../../core/base/ports.ts'

/** A number that a key may sign only once, such as a release sequence or trust version. */
export interface SigningSlot {
  readonly slot: string
  /** Display text. */
  readonly text: string
}

export type SequenceKind =
  | { readonly tag: 'release'; readonly channel: string; readonly epoch: number }
  | { readonly tag: 'draw' }
  | { readonly tag: 'trust' }
  | { readonly tag: 'resume'; readonly release: Bytes }
  | { readonly tag: 'era'; readonly name: string }

/**
 * Lists the slots a statement uses. The first trust uses none, since another draft is another
 * network. Among controls only resume uses one: a signer may pause and then abort under the same
 * number.
 */
export function signingSlots(network: Bytes, body: Body): readonly SigningSlot[] {
  const toSlot = (kind: SequenceKind, number: number, text: string): SigningSlot => {
    return { slot: `${slotOf(network, kind)} ${number}`, text }
  }
  if (body.tag === 'release') {
    const { channel, epoch, seq, drawNumber } = body.release
    const order = `${channel} epoch ${epoch} seq ${seq}`
    const taken = [toSlot({ tag: 'release', channel, epoch }, seq, order)]
    if (drawNumber !== null) taken.push(toSlot({ tag: 'draw' }, drawNumber, `draw ${drawNumber}`))
    return taken
  }
  if (body.tag === 'trust' && body.trust.version > 1) {
    const { version } = body.trust
    return [toSlot({ tag: 'trust' }, version, `trust ${version}`)]
  }
  if (body.tag === 'control' && body.control.action === 'resume') {
    const { release, resume } = body.control
    const text = `resume ${resume} of ${toShortZ32(release)}`
    return [toSlot({ tag: 'resume', release }, resume, text)]
  }
  if (body.tag === 'era') {
    const { name, seq } = body.era
    return [toSlot({ tag: 'era', name }, seq, `statement ${seq} of era ${name}`)]
  }
  return []
}

/**
 * Records a statement before it is signed. Throws `EQUIVOCATION` if the key signed a different
 * statement with the same number. With concurrent writers, the first line in the file wins.
 */
export async function journalSignature(
  publisher: PublisherContext,
  label: string,
  { id, slots }: { readonly id: Bytes; readonly slots: readonly SigningSlot[] }
): Promise<void> {
  const name = toZ32(id)
  const before = await readJournal(publisher, label)
  checkSlotsFree(before, label, { name, slots })
  const fresh = slots.filter(({ slot }) => !before.has(slot))
  if (fresh.length === 0) return
  const lines = fresh.map(({ slot }) => `${name} ${slot}\n`).join('')
  await publisher.disk.append(pathOf(publisher, label), fromText(lines))
  checkSlotsFree(await readJournal(publisher, label), label, { name, slots })
}

/**
 * Returns the highest number of this kind signed by any local key, or null. New drafts must exceed
 * it.
 */
export async function highestSigned(
  publisher: PublisherContext,
  network: Bytes,
  kind: SequenceKind
): Promise<number | null> {
  const prefix = `${slotOf(network, kind)} `
  let highest: number | null = null
  for (const file of await publisher.disk.list(publisher.paths.keys)) {
    if (!file.endsWith('.journal')) continue
    const signed = await readJournal(publisher, file.slice(0, -'.journal'.length))
    for (const slot of signed.keys()) {
      const number = slot.startsWith(prefix) ? Number(slot.slice(prefix.length)) : NaN
      if (Number.isSafeInteger(number)) highest = Math.max(highest ?? 0, number)
    }
  }
  return highest
}

/** The highest numbers with which local keys have signed a release. */
export async function signedNumbers(
  publisher: PublisherContext,
  network: Bytes,
  { channel, epoch }: { readonly channel: string; readonly epoch: number }
): Promise<{ readonly seq: number; readonly draw: number }> {
  return {
    seq: (await highestSigned(publisher, network, { tag: 'release', channel, epoch })) ?? 0,
    draw: (await highestSigned(publisher, network, { tag: 'draw' })) ?? -1
  }
}

function slotOf(network: Bytes, kind: SequenceKind): string {
  const head = `${kind.tag} ${toZ32(network)}`
  if (kind.tag === 'release') return `${head} ${kind.channel} ${kind.epoch}`
  if (kind.tag === 'era') return `${head} ${kind.name}`
  return kind.tag === 'resume' ? `${head} ${toZ32(kind.release)}` : head
}

function checkSlotsFree(
  signed: ReadonlyMap<string, string>,
  label: string,
  { name, slots }: { readonly name: string; readonly slots: readonly SigningSlot[] }
): void {
  for (const { slot, text } of slots) {
    const other = signed.get(slot)
    if (other === undefined || other === name) continue
    throw new OtaError('EQUIVOCATION', `"${label}" already signed another ${text}`, {
      hint: `it signed ${other.slice(0, 8)}; draft ${name.slice(0, 8)} again with a new number`,
      facts: { label, place: text, signed: other, asked: name }
    })
  }
}

/** A partial last line, from a power cut, is safe to drop, because signing follows the write. */
export async function readCompleteLines(disk: Disk, path: string): Promise<readonly string[]> {
  const bytes = await disk.read(path)
  const text = bytes === null ? '' : toText(bytes)
  const complete = text.slice(0, text.lastIndexOf('\n') + 1)
  if (complete.length < text.length) await disk.truncate(path, fromText(complete).byteLength)
  return complete.split('\n').slice(0, -1)
}

/** Maps each slot to the first id that used it. */
async function readJournal(
  publisher: PublisherContext,
  label: string
): Promise<ReadonlyMap<string, string>> {
  const path = pathOf(publisher, label)
  const signed = new Map<string, string>()
  for (const line of await readCompleteLines(publisher.disk, path)) {
    const space = line.indexOf(' ')
    if (space < 1) throw new OtaError('JOURNAL_DAMAGED', `${path} contains an invalid line`)
    const slot = line.slice(space + 1)
    if (!signed.has(slot)) signed.set(slot, line.slice(0, space))
  }
  return signed
}

function pathOf(publisher: PublisherContext, label: string): string {
  return `${publisher.paths.keys}/${label}.journal`
}
