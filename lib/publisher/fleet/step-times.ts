import { fromText, toText } from '../../core/base/bytes.ts'
import { inBackground } from '../../core/base/resource.ts'
import type { PublisherContext } from '../context.ts'

const stepsMax = 8

/**
 * When the commands of a home first saw each step of a rollout. Evidence carries no times, so a
 * command that starts later would otherwise count the current step from its own start.
 */
export class StepTimes {
  readonly #publisher: PublisherContext
  readonly #times = new Map<string, number>()
  #saving = Promise.resolve()

  constructor(publisher: PublisherContext) {
    this.#publisher = publisher
  }

  async load(): Promise<void> {
    const { disk, paths } = this.#publisher
    const bytes = await disk.read(`${paths.home}/steps`)
    for (const [, step = '', ms] of (bytes ? toText(bytes) : '').matchAll(/^(\S+) (\d+)$/gm))
      this.#times.set(step, Number(ms))
  }

  /** Returns the earliest known start of a step. */
  startOf(step: string, seenMs: number): number {
    const known = this.#times.get(step)
    if (known !== undefined) return Math.min(known, seenMs)
    this.#times.set(step, Math.round(seenMs))
    const { disk, paths } = this.#publisher
    const lines = [...this.#times].slice(-stepsMax).map((entry) => `${entry.join(' ')}\n`)
    const write = (): Promise<void> =>
      disk.writeDurable(`${paths.home}/steps`, fromText(lines.join('')))
    this.#saving = this.#saving.then(write).catch(inBackground)
    return seenMs
  }
}
