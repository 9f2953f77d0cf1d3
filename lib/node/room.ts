import { SECOND } from '../base/units.ts'
import type { Hands } from './hands.ts'

/** Full disks are looked at so often: what a state would take has to be measured for it. */
const lookEveryMs = 30 * SECOND

export interface RoomParts {
  readonly hands: Pick<Hands, 'state' | 'step'>
  /** What the disk lacks for a release, in words; "": there is room. */
  readonly roomText: (release: string) => Promise<string>
}

/**
 * Releases that found no room on the disk. Each would be tried again after half an hour or later;
 * here the disk is looked at meanwhile, so that who frees some need not wait. Only a disk that was
 * seen too full and then was not counts: what fails although there is room keeps its delays.
 */
export class Room {
  readonly #parts: RoomParts
  #lacks: ReadonlyMap<string, string> = new Map()
  #lookedMs = -Infinity

  constructor(parts: RoomParts) {
    this.#parts = parts
  }

  /** What the disk lacks, by the name of the release. */
  get lacks(): ReadonlyMap<string, string> {
    return this.#lacks
  }

  /** Within the queue only. */
  async look(steadyMs: number): Promise<void> {
    const { hands, roomText } = this.#parts
    const waiting = hands.state.quarantine
      .filter(({ active, why, code }) => active && why === 'host' && code === 'disk')
      .map(({ release }) => release)
    const isNew = waiting.some((release) => !this.#lacks.has(release))
    if (!isNew && steadyMs - this.#lookedMs < lookEveryMs) return
    this.#lookedMs = steadyMs
    const before = this.#lacks
    const lacks = new Map<string, string>()
    for (const release of waiting) {
      const text = await roomText(release)
      if (text !== '') lacks.set(release, text)
      else if (before.has(release)) await hands.step({ tag: 'retry', release, room: true })
    }
    this.#lacks = lacks
  }
}
