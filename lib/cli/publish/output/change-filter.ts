import { MINUTE } from '../../../core/base/units.ts'
import type { ChannelStatus } from '../../../publisher/fleet/rollout-observer.ts'

/** Keeps a log from repeating a rollout's status when only countdowns, counters or the awaited nodes have changed. */
export class ChangeFilter {
  readonly #channels = new Map<string, { position: string; readonly shown: Set<string> }>()
  #progressMs = -Infinity

  /** True once a minute, when a log may say how far the awaited nodes have come. */
  isProgressDue(nowMs: number): boolean {
    if (Math.abs(nowMs - this.#progressMs) < MINUTE) return false
    this.#progressMs = nowMs
    return true
  }

  /** True if the rollout has moved, by a tenth of its nodes or more, or `lines` say something new. */
  isNew(status: ChannelStatus, lines: readonly string[]): boolean {
    const { channel, release, state, running, nodes, view } = status
    const tenths = Math.ceil((10 * running) / Math.max(1, nodes))
    const position = [release.body.seq, state, tenths, view.stage, view.failures].join()
    const last = this.#channels.get(channel)
    const shown = last?.position === position ? last.shown : new Set<string>()
    this.#channels.set(channel, { position, shown })
    const words = lines
      .join('\n')
      .replaceAll(/; waiting for [^;\n]+ to (?:upgrade|report)/g, '')
      .replaceAll(/\b\d[\d.]*(?: (?:ms|s|min|h|d)\b)?/g, '')
    const isNew = !shown.has(words)
    shown.add(words)
    return isNew
  }
}
