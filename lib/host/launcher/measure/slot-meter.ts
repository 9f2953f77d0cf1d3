import type { RequestCounts } from '../../../core/records/measurement.ts'
import type { ServingMode, SlotRequests } from '../types.ts'
import { ErrorOutput, newOutputCounters } from './error-output.ts'
import { replay, type OutcomeBatch } from './outcomes.ts'
import { RequestMeter, type StreamTotals } from './request-meter.ts'
import { RouteCounters, type RoutePage } from './route-counters.ts'
import type { RouteMemory } from './route-memory.ts'

/**
 * Counts the requests, routes and error output of the release in one slot, the launcher's place for one
 * running version. `generation` rises whenever the counters are reset.
 */
export class SlotMeter {
  readonly requests: RequestMeter
  readonly #memory: RouteMemory
  readonly #routes: RouteCounters
  readonly #output = newOutputCounters()
  #generation = 0

  constructor(memory: RouteMemory) {
    this.#memory = memory
    this.#routes = new RouteCounters(memory)
    this.requests = new RequestMeter(this.#routes)
  }

  view(serving: ServingMode | 'none'): SlotRequests {
    const view = { generation: this.#generation, output: { ...this.#output } }
    if (serving === 'pass') return { ...view, http: null, unmeasured: 'passed-sockets' }
    if (serving === 'none') return { ...view, http: null, unmeasured: 'no-proxy' }
    const { unmeasured, counts } = this.requests
    this.requests.checkOpen(performance.now())
    const http = unmeasured === null ? counts : null
    const { opened, closed, dropped } = this.requests.streams
    const streams = opened > 0 && { streams: { open: Math.max(0, opened - closed), dropped } }
    return { ...view, http, unmeasured, outcomes: this.#routes.totals, ...streams }
  }

  routes(after: number): RoutePage & { readonly generation: number } {
    this.#memory.save(performance.now())
    return { ...this.#routes.page(after), generation: this.#generation }
  }

  /** A listener for one output stream of a process. */
  outputListener(): (bytes: Buffer) => void {
    const reader = new ErrorOutput(this.#output)
    return (bytes) => reader.write(bytes)
  }

  /** Adds what the hold proxy has counted. After a downgrade in place, it may send only `counts`. */
  add(counts: RequestCounts, outcomes: OutcomeBatch = [], streams?: StreamTotals): void {
    this.requests.add(counts, streams)
    replay(outcomes, this.#routes, performance.now())
  }

  /** While the version has been told to stop serving, the streams that it ends are no failures. */
  setStopping(isStopping: boolean): void {
    this.#routes.isStopping = isStopping
  }

  /** Starts again from zero, for `release`. */
  clear(release?: string): void {
    this.requests.clear()
    this.#routes.clear(release)
    Object.assign(this.#output, newOutputCounters())
    this.#generation++
  }
}
