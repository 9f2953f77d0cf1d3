import type { Bytes } from '../../base/bytes.ts'

/** About one position in 4,096 is an anchor. The content decides, so a copy has the same ones. */
const anchorShift = 20
const fingerprintBytes = 32

/** Estimates the share of `bytes` that repeats earlier data, but none within `distance`. */
export function distantRepeatShare(bytes: Bytes, distance: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const end = bytes.byteLength - fingerprintBytes
  const lastSeen = new Map<number, number>()
  let [anchors, repeats] = [0, 0]
  for (let at = nextAnchor(view, 0, end); at < end; at = nextAnchor(view, at + 256, end)) {
    let fingerprint = 0
    for (let i = 0; i < fingerprintBytes; i += 4) {
      fingerprint = Math.imul(fingerprint ^ view.getInt32(at + i, true), 0x9e3779b1)
      fingerprint ^= fingerprint >>> 15
    }
    anchors += 1
    if (at - (lastSeen.get(fingerprint) ?? at) > distance) repeats += 1
    lastSeen.set(fingerprint, at)
  }
  return anchors === 0 ? 0 : repeats / anchors
}

function nextAnchor(view: DataView, from: number, end: number): number {
  let at = from
  while (at < end && Math.imul(view.getInt32(at, true), 0x85ebca6b) >>> anchorShift !== 1) at += 1
  return at
}
