import { BYE } from '../../core/records/frames/connection.ts'
import type { Contact } from '../../core/rollout/analysis/checks/cut-off.ts'

/** Remembers when a machine last had a peer or the DHT, and how its last peer has left. */
export class ContactTracker {
  readonly #nowMs: () => number
  #contactMs = 0
  #wasAbrupt = false

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** A peer that only pauses has not said goodbye. */
  peerLeft(byeReason: number | null): void {
    this.#contactMs = this.#nowMs()
    this.#wasAbrupt = byeReason === null || byeReason === BYE.pausing
  }

  read(isConnected: boolean): Contact {
    const nowMs = this.#nowMs()
    if (isConnected) this.#contactMs = nowMs
    const isLost = !isConnected && this.#wasAbrupt
    return { isConnected, lostForMs: isLost ? nowMs - this.#contactMs : null }
  }
}
