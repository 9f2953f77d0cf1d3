import { concat, equal, fromText, type Bytes } from '../../core/base/bytes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import type { Disk, Log } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import type { PersistedRecord } from '../../core/evidence/roles/types.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import { hash } from '../../core/trust/hash.ts'

const magic = fromText('upswell/evidence/1\n')
const hashBytes = 32
/** Record header: length and receipt time. */
const headerBytes = 2 + 8

export interface EvidenceStoreOptions {
  readonly path: string
  readonly pool: Pick<Pool, 'durable' | 'restore'>
  readonly nowMs: number
}

/**
 * Stores the evidence that must survive a restart: brakes with their receipt times, attestations,
 * the newest beacons, whose numbers must never decrease, and the outcomes of rollouts.
 * The file is replaced atomically on every change.
 */
export class EvidenceStore {
  readonly #disk: Disk
  readonly #log: Log
  readonly #path: string
  readonly #pool: EvidenceStoreOptions['pool']
  #written: readonly PersistedRecord[]
  readonly #queue = new SerialQueue()
  #isFailing = false

  private constructor(disk: Disk, log: Log, { path, pool }: EvidenceStoreOptions) {
    this.#disk = disk
    this.#log = log
    this.#path = path
    this.#pool = pool
    this.#written = pool.durable()
  }

  /**
   * Restores the file into the pool; call it before the pool receives anything. A damaged file is
   * logged and renamed to `….damaged`, and gossip replaces its content.
   */
  static async open(disk: Disk, log: Log, options: EvidenceStoreOptions): Promise<EvidenceStore> {
    const { path, pool, nowMs } = options
    try {
      const bytes = await disk.read(path)
      const records = bytes === null ? [] : decodeRecords(bytes)
      if (records !== null) pool.restore(records, nowMs)
      else {
        log('evidence-damaged', { path })
        await disk.rename(path, `${path}.damaged`)
      }
    } catch (error) {
      // It may be read at the next start; until then peers supply the evidence.
      if (!isOtaError(error)) throw error
      log('evidence-unread', { path, code: error.code })
    }
    return new EvidenceStore(disk, log, options)
  }

  /** Saves any change. Returns false if the disk refused: that is logged once and retried later. */
  async write(): Promise<boolean> {
    await this.#queue.run(() => this.#write())
    return !this.#isFailing
  }

  async close(): Promise<void> {
    await this.write()
  }

  async #write(): Promise<void> {
    const records = this.#pool.durable()
    if (records === this.#written) return
    try {
      await this.#disk.writeDurable(this.#path, encodeRecords(records))
      this.#written = records
      this.#isFailing = false
    } catch (error) {
      if (!isOtaError(error)) throw error
      if (!this.#isFailing) this.#log('evidence-not-kept', { code: error.code, path: this.#path })
      this.#isFailing = true
    }
  }
}

/**
 * Format: magic; per record a length (u16 LE), receipt time (u64 LE, unix ms) and bytes; a hash.
 */
function encodeRecords(records: readonly PersistedRecord[]): Bytes {
  const parts = records.flatMap(({ wire, receivedMs }) => {
    const header = new Uint8Array(headerBytes)
    const view = new DataView(header.buffer)
    view.setUint16(0, wire.byteLength, true)
    view.setBigUint64(2, BigInt(Math.max(0, Math.floor(receivedMs))), true)
    return [header, wire]
  })
  const body = concat([magic, ...parts])
  return concat([body, hash([body])])
}

/** Null if the file is damaged or in another format. */
function decodeRecords(bytes: Bytes): readonly PersistedRecord[] | null {
  const end = bytes.byteLength - hashBytes
  if (end < magic.byteLength || !equal(bytes.subarray(0, magic.byteLength), magic)) return null
  if (!equal(hash([bytes.subarray(0, end)]), bytes.subarray(end))) return null
  const view = new DataView(bytes.buffer, bytes.byteOffset, end)
  const records: PersistedRecord[] = []
  let offset = magic.byteLength
  while (offset + headerBytes <= end) {
    const from = offset + headerBytes
    const to = from + view.getUint16(offset, true)
    if (to > end) return null
    const receivedMs = Number(view.getBigUint64(offset + 2, true))
    records.push({ wire: bytes.slice(from, to), receivedMs })
    offset = to
  }
  return offset === end ? records : null
}
