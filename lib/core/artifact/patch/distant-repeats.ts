import type { Bytes } from '../../base/bytes.ts'
import { MIB } from '../../base/units.ts'

/** About one position in 4,096 is an anchor. The content decides, so a copy has the same ones. */
const anchorShift = 20
const minGap = 256
const fingerprintBytes = 32

/** Estimates how much of some data repeats an earlier part, but none within the last MiB. */
export class DistantRepeats {
  /** Offsets by fingerprint. */
  readonly #lastSeen = new Map<number, number>()
  #offset = 0
  #anchors = 0
  #repeats = 0

  get share(): number {
    return this.#anchors === 0 ? 0 : this.#repeats / this.#anchors
  }

  /** The share that repeats any earlier part, near or distant. */
  get totalShare(): number {
    return this.#anchors === 0 ? 0 : 1 - this.#lastSeen.size / this.#anchors
  }

  add(bytes: Bytes): this {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    const end = bytes.byteLength - fingerprintBytes
    for (let at = nextAnchor(view, 0, end); at < end; at = nextAnchor(view, at + minGap, end)) {
      const fingerprint = fingerprintAt(view, at)
      const offset = this.#offset + at
      this.#anchors += 1
      if (offset - (this.#lastSeen.get(fingerprint) ?? offset) > MIB) this.#repeats += 1
      this.#lastSeen.set(fingerprint, offset)
    }
    this.#offset += bytes.byteLength
    return this
  }
}

function fingerprintAt(view: DataView, at: number): number {
  let hash = 0
  for (let i = 0; i < fingerprintBytes; i += 4) {
    hash = Math.imul(hash ^ view.getInt32(at + i, true), 0x9e3779b1)
    hash ^= hash >>> 15
  }
  return hash
}

function nextAnchor(view: DataView, from: number, end: number): number {
  let at = from
  while (at < end && Math.imul(view.getInt32(at, true), 0x85ebca6b) >>> anchorShift !== 1) at += 1
  return at
}
