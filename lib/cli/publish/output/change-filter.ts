import { MINUTE } from '../../../core/base/units.ts'
import type { ChannelStatus } from '../../../publisher/fleet/rollout-observer.ts'

/** Keeps a log from repeating a rollout's status when only countdowns or counters have changed. */
export class ChangeFilter {
  readonly #positions = new Map<string, string>()
  #progressMs = -Infinity

  /** True once a minute, when a log may say how far the awaited nodes have come. */
  isProgressDue(nowMs: number): boolean {
    if (Math.abs(nowMs - this.#progressMs) < MINUTE) return false
    this.#progressMs = nowMs
    return true
  }

  /** True if the rollout has moved, by a tenth of its nodes or more, or its lines have a new fact. */
  isNew(status: ChannelStatus): boolean {
    const { channel, release, state, running, nodes, view, progress, approvals, brakes } = status
    const position = JSON.stringify([
      [release.body.seq, progress.delay ?? state, view.stage, view.failures, view.queued.length],
      [
        Math.ceil((10 * running) / Math.max(1, nodes)),
        Boolean(progress.offline),
        Boolean(progress.down)
      ],
      progress.clauses.filter(({ kind }) => kind === 'note').length,
      [approvals.shadows !== null, approvals.endorsement?.given, brakes.live.length, brakes.acts],
      status.attested.map(({ conflicts }) => conflicts.length)
    ])
    const isNew = this.#positions.get(channel) !== position
    this.#positions.set(channel, position)
    return isNew
  }
}
