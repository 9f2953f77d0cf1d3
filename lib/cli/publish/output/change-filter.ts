import { withoutFigures } from '../../../core/base/format-text.ts'
import { MINUTE } from '../../../core/base/units.ts'
import type { ChannelStatus } from '../../../publisher/fleet/rollout-observer.ts'
import { joinClauses } from '../../../publisher/dashboard/page/wording.ts'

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

  /** True if the rollout has moved, by a tenth of its nodes or more, or its lines say something new. */
  isNew(status: ChannelStatus, linesOf: (status: ChannelStatus) => readonly string[]): boolean {
    const { channel, release, state, running, nodes, view } = status
    const tenths = Math.ceil((10 * running) / Math.max(1, nodes))
    const position = [release.body.seq, state, tenths, view.stage, view.failures].join()
    const last = this.#channels.get(channel)
    const shown = last?.position === position ? last.shown : new Set<string>()
    this.#channels.set(channel, { position, shown })
    const summary = joinClauses(status.progress.clauses.filter(({ kind }) => kind !== 'awaited'))
    const words = withoutFigures(linesOf({ ...status, summary }).join('\n'))
    const isNew = !shown.has(words)
    shown.add(words)
    return isNew
  }
}
