import type { Clock } from '../../base/ports.ts'
import { inBackground } from '../../base/life.ts'
import type { Ran } from '../bounded.ts'

const askMs = 60_000
/** Before anybody could say: one on which nothing depends does not wait for long. */
const most = 100

/**
 * How much depends on an app, by the word of a program of its release: asked each minute. What is
 * no answer changes nothing.
 */
export class Burden {
  readonly #clock: Clock
  readonly #ask: () => Promise<Ran>
  #value: number
  #stopped = false
  #cancel: () => void = () => undefined

  /** `before`: what held until now, for an app that was started again. */
  constructor(clock: Clock, ask: () => Promise<Ran>, before = most) {
    this.#clock = clock
    this.#ask = ask
    this.#value = before
    this.#look().catch(inBackground)
  }

  /** 0 to 100. */
  get value(): number {
    return this.#value
  }

  stop(): void {
    this.#stopped = true
    this.#cancel()
  }

  async #look(): Promise<void> {
    this.#value = burdenIn(await this.#ask()) ?? this.#value
    if (this.#stopped) return
    this.#cancel = this.#clock.after(askMs, () => {
      this.#look().catch(inBackground)
    })
  }
}

/** The number in the last line of a program; null: it failed, or ended with something else. */
export function burdenIn({ end, said }: Ran): number | null {
  const text = said.trim().split('\n').at(-1) ?? ''
  const isWell = end.exit === 0 && !end.timedOut && !end.overflowed
  return isWell && /^\d{1,3}$/.test(text) && Number(text) <= most ? Number(text) : null
}
