/** Per-key records of signed evidence, which prevent sequence numbers from being reused. */
import { fromText, toText, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { fromName, toName } from '../../trust/names.ts'
import type { Desk } from '../desk.ts'

/** A brake or attestation recorded in the key's `.acts` file. */
export interface Acted {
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
export async function readActed(publisher: Desk, label: string): Promise<readonly Acted[]> {
  const path = journalPath(publisher, label)
  const bytes = await publisher.disk.read(path)
  if (bytes === null) return []
  const text = toText(bytes)
  // A partial last line (after a power cut) is safe to drop: signing follows the write.
  const whole = text.slice(0, text.lastIndexOf('\n') + 1)
  if (whole.length < text.length) await publisher.disk.truncate(path, fromText(whole).byteLength)
  return whole.split('\n').slice(0, -1).map(readLine(path))
}

/** Appends an entry. Must be called before signing. */
export async function noteActed(publisher: Desk, label: string, entry: Acted): Promise<void> {
  const { kind, network, release, epoch, seq, fromMs, untilMs, id } = entry
  const fields = [kind, toName(network), toName(release), epoch, seq, fromMs, untilMs, toName(id)]
  await publisher.disk.append(journalPath(publisher, label), fromText(`${fields.join(' ')}\n`))
}

/** Returns the key's next sequence number for this kind and network. */
export function nextSeq(
  entries: readonly Acted[],
  { kind, network }: { readonly kind: Acted['kind']; readonly network: Bytes }
): number {
  const own = entries.filter(
    (entry) => entry.kind === kind && toName(entry.network) === toName(network)
  )
  return Math.max(0, ...own.map(({ seq }) => seq)) + 1
}

/**
 * Reserves a number above both the stored one and the highest seen on the network. It is persisted
 * first, so a restart never signs two beacons with one number (S38).
 */
export async function takeBeaconSeq(
  publisher: Desk,
  label: string,
  { network, heard }: { readonly network: Bytes; readonly heard: number }
): Promise<number> {
  const path = `${publisher.places.keys}/${label}.beacon`
  const bytes = await publisher.disk.read(path)
  const stored = new Map<string, number>()
  for (const line of bytes === null ? [] : toText(bytes).split('\n').slice(0, -1)) {
    const match = /^(\w{52}) (\d+)$/.exec(line)
    if (match === null) throw damaged(path)
    stored.set(match[1] ?? '', Number(match[2]))
  }
  const name = toName(network)
  const seq = Math.max(stored.get(name) ?? 0, heard) + 1
  stored.set(name, seq)
  const text = [...stored].map(([network52, number]) => `${network52} ${number}\n`).join('')
  await publisher.disk.writeDurable(path, fromText(text))
  return seq
}

function readLine(path: string): (line: string) => Acted {
  return (line) => {
    const match = LINE.exec(line)
    if (match === null) throw damaged(path)
    const [, kind, network = '', release = '', epoch, seq, fromMs, untilMs, id = ''] = match
    return {
      kind: kind === 'brake' ? 'brake' : 'attest',
      network: fromName(network),
      release: fromName(release),
      epoch: Number(epoch),
      seq: Number(seq),
      fromMs: Number(fromMs),
      untilMs: Number(untilMs),
      id: fromName(id)
    }
  }
}

function damaged(path: string): OtaError {
  return new OtaError('JOURNAL_DAMAGED', `${path} contains an invalid line`, {
    hint: 'restore it from a backup: without it a number could be used twice'
  })
}

function journalPath(publisher: Desk, label: string): string {
  return `${publisher.places.keys}/${label}.acts`
}
