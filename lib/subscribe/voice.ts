import type { Disk } from '../base/ports.ts'
import { Said } from '../authority/said.ts'
import type { Evidence, EvidenceDraft } from '../records/evidence/evidence.ts'
import type { KeyPair } from '../trust/keys.ts'
import type { Memory } from './memory.ts'

interface VoiceParts {
  readonly disk: Disk
  readonly memory: Memory
  readonly publish: (wire: Uint8Array) => unknown
}

/** What this program says of itself to the fleet: remembered first, then signed once, then told. */
export class Voice {
  readonly #said: Said
  readonly #parts: VoiceParts
  #last: Promise<void> = Promise.resolve()

  private constructor(said: Said, parts: VoiceParts) {
    this.#said = said
    this.#parts = parts
  }

  /** Tells again what was said before: others may have lost it. */
  static async open(
    folder: string,
    who: { readonly network: Uint8Array; readonly pair: KeyPair },
    parts: VoiceParts
  ): Promise<Voice> {
    const said = await Said.open(parts.disk, `${folder}/said`, who)
    for (const { wire } of said.all()) parts.publish(wire)
    return new Voice(said, parts)
  }

  /** All of it, as signed. */
  get said(): readonly Evidence[] {
    return this.#said.all()
  }

  /** Settles once it is told. A full disk silences what is due now, not what comes later. */
  async say(drafts: readonly EvidenceDraft[], nowMs: number): Promise<void> {
    if (drafts.length === 0) return
    const next = this.#last.then(async () => await this.#say(drafts, nowMs))
    this.#last = next.catch(() => undefined)
    await next
  }

  async close(): Promise<void> {
    await this.#last
  }

  async #say(drafts: readonly EvidenceDraft[], nowMs: number): Promise<void> {
    const { memory, publish } = this.#parts
    await memory.written()
    const statements = await this.#said.say(drafts, Math.floor(nowMs / 1_000))
    for (const { wire } of statements) publish(wire)
  }
}
