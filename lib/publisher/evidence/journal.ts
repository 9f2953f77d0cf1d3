/** Per-key records of signed evidence, which prevent sequence numbers from being reused. */
import { fromText, toText, equal, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { readCompleteLines } from '../keys/signing-journal.ts'

/** A brake or attestation recorded in the key's `.acts` file. */
export interface EvidenceJournalEntry {
  readonly kind: 'brake' | 'attest'
  readonly network: Bytes
  readonly release: Bytes
  /** The release's epoch. */
  readonly epoch: number
  readonly seq: number
  /** Unix ms. For an attestation, `fromMs` and `untilMs` are both the signing time. */
  readonly fromMs: number
  readonly untilMs: number
  readonly id: Bytes
}

const LINE = /^(brake|attest) (\w{52}) (\w{52}) (\d+) (\d+) (\d+) (\d+) (\w{52})$/

/** Reads a key's journal, oldest first. Throws `JOURNAL_DAMAGED`. */
export async function readEvidenceJournal(
  publisher: PublisherContext,
  label: string
): Promise<readonly EvidenceJournalEntry[]> {
  const path = journalPath(publisher, label)
  return (await readCompleteLines(publisher.disk, path)).map((line) => readLine(line, path))
}

/** Appends an entry. Must be called before signing. */
export async function appendEvidenceJournal(
  publisher: PublisherContext,
  label: string,
  entry: EvidenceJournalEntry
): Promise<void> {
  const { kind, network, release, epoch, seq, fromMs, untilMs, id } = entry
  const fields = [kind, toZ32(network), toZ32(release), epoch, seq, fromMs, untilMs, toZ32(id)]
  await publisher.disk.append(journalPath(publisher, label), fromText(`${fields.join(' ')}\n`))
}

/** Returns the key's next sequence number for this kind and network. */
export function nextSeq(
  entries: readonly EvidenceJournalEntry[],
  { kind, network }: { readonly kind: EvidenceJournalEntry['kind']; readonly network: Bytes }
): number {
  const matching = entries.filter((entry) => entry.kind === kind && equal(entry.network, network))
  return Math.max(0, ...matching.map(({ seq }) => seq)) + 1
}

/**
 * Reserves a number above both the stored one and the highest seen on the network. It is persisted
 * first, so a restart never signs two beacons with one number.
 */
export async function reserveBeaconSeq(
  publisher: PublisherContext,
  label: string,
  { network, seenSeq }: { readonly network: Bytes; readonly seenSeq: number }
): Promise<number> {
  const path = `${publisher.paths.keys}/${label}.beacon`
  const bytes = await publisher.disk.read(path)
  const stored = new Map<string, number>()
  for (const line of bytes === null ? [] : toText(bytes).split('\n').slice(0, -1)) {
    const match = /^(\w{52}) (\d+)$/.exec(line)
    if (match === null) throw damagedError(path)
    stored.set(match[1] ?? '', Number(match[2]))
  }
  const name = toZ32(network)
  const seq = Math.max(stored.get(name) ?? 0, seenSeq) + 1
  stored.set(name, seq)
  const text = [...stored].map(([networkId, number]) => `${networkId} ${number}\n`).join('')
  await publisher.disk.writeDurable(path, fromText(text))
  return seq
}

function readLine(line: string, path: string): EvidenceJournalEntry {
  const match = LINE.exec(line)
  if (match === null) throw damagedError(path)
  const [, kind, network = '', release = '', epoch, seq, fromMs, untilMs, id = ''] = match
  return {
    kind: kind === 'brake' ? 'brake' : 'attest',
    network: fromZ32(network),
    release: fromZ32(release),
    epoch: Number(epoch),
    seq: Number(seq),
    fromMs: Number(fromMs),
    untilMs: Number(untilMs),
    id: fromZ32(id)
  }
}

function damagedError(path: string): OtaError {
  return new OtaError('JOURNAL_DAMAGED', `${path} contains an invalid line`, {
    hint: 'restore it from a backup: without it a number could be used twice'
  })
}

function journalPath(publisher: PublisherContext, label: string): string {
  return `${publisher.paths.keys}/${label}.acts`
}
