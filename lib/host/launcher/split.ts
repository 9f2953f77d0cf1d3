/** Divides traffic at random between two destinations. */
export interface Split<T> {
  /** Receives `share` of the traffic. */
  readonly chosen: T
  readonly other: T
  readonly share: number
  /** If set, the choice depends only on this seed and the client's address. */
  readonly stickySeed: string | null
}

/** With a sticky split, raising the share moves clients only towards `chosen`. */
export function pickSide<T>(split: Split<T>, clientAddress: string): T {
  const { stickySeed, share } = split
  const draw =
    stickySeed === null
      ? Math.random()
      : hashToUnit(stickySeed + clientAddress.replace(/^::ffff:/, ''))
  return draw < share ? split.chosen : split.other
}

/** A multiply-xorshift hash into [0, 1). A cryptographic one would cost more than a request. */
function hashToUnit(text: string): number {
  let hash = 0
  for (let index = 0; index < text.length; index++) hash = mix(hash + text.charCodeAt(index))
  return (mix(hash) >>> 0) / 2 ** 32
}

function mix(value: number): number {
  const product = Math.imul(value, 0x9e37_79b1)
  return product ^ (product >>> 15)
}
