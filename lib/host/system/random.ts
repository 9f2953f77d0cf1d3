import { randomFillSync } from 'node:crypto'
import { alloc } from '../../core/base/bytes.ts'
import type { Random } from '../../core/base/ports.ts'

/** The operating system's random source; `next` has 48 random bits. */
export function realRandom(): Random {
  const buffer = alloc(6)
  return {
    next() {
      randomFillSync(buffer)
      let value = 0
      for (const byte of buffer) value = value * 256 + byte
      return value / 2 ** 48
    },
    fill(bytes) {
      randomFillSync(bytes)
      return bytes
    }
  }
}
