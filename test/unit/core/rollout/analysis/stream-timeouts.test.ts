/** A write timeout cuts every event stream of both versions, which must not count against the new one. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../../../lib/core/base/units.ts'
import { sampleBetween } from '../../../../../lib/core/rollout/analysis/sample.ts'
import { MeasuredRequest } from '../../../../../lib/host/launcher/measure/measured-request.ts'
import { RequestMeter } from '../../../../../lib/host/launcher/measure/request-meter.ts'
import { outcomes } from '../../../../../lib/host/launcher/measure/outcomes.ts'
import { RouteCounters } from '../../../../../lib/host/launcher/measure/route-counters.ts'
import { RouteMemory } from '../../../../../lib/host/launcher/measure/route-memory.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'
import { AnalysedNode } from '../../../../support/core/analysis.ts'

interface Site {
  readonly clients: number
  readonly timeoutS: number
  readonly reconnectS: number
  /** The clients first connect within this time. After a handover, they come all at once. */
  readonly spreadS: number
  /** Of the streams, every so many reach the timeout. The clients leave the others. */
  readonly cutEvery: number
}

function openStream(meter: RequestMeter, nowMs: number): MeasuredRequest {
  const request = new MeasuredRequest(meter, 'GET', '/events', nowMs)
  request.answered(200, 'text/event-stream', nowMs + 5)
  return request
}

function serve(node: AnalysedNode, site: Site, forMs: number): void {
  const { clients, timeoutS, reconnectS, spreadS, cutEvery } = site
  const counters = new RouteCounters(new RouteMemory())
  const read = () => ({
    http: null,
    metrics: {},
    routes: structuredClone(Object.fromEntries(counters.page(0).routes))
  })
  const meter = new RequestMeter(counters)
  const streams: MeasuredRequest[] = []
  let before = read()
  for (
    let second = 0;
    second * SECOND < forMs && node.canary.attempt?.analysis.state !== 'regressed';
  ) {
    const durationMs = node.canary.attempt === null ? 30 * SECOND : node.windowMs
    for (const end = second + durationMs / SECOND; second < end; second++) {
      counters.count('GET /', outcomes.content, 5, second * SECOND)
      for (let client = 0; client < clients; client++) {
        const age = (second - Math.floor((client * spreadS) / clients)) % (timeoutS + reconnectS)
        if (Object.is(age, 0)) streams[client] = openStream(meter, second * SECOND)
        if (age === timeoutS && client % cutEvery === 0) streams[client]?.dropped(second * SECOND)
      }
    }
    const after = read()
    const startMs = node.nowMs
    node.serve({ sample: sampleBetween(before, after, durationMs) }, 1, false)
    node.nowMs = startMs + durationMs
    before = after
  }
}

test('streams that both versions cut after a fixed time cause no rollback', (t) => {
  // In the later seeds, the share of broken streams swings most with the times of the connections.
  for (const seed of [...Array.from({ length: 12 }, (_, at) => at + 1), 46, 52, 73, 86, 97]) {
    const random = new SeededRandom(seed)
    const pick = (...values: number[]): number => values[Math.floor(random.next() * values.length)]!
    const timeoutS = pick(10, 15, 30, 59, 120, 300)
    const site = {
      clients: pick(1, 5, 30, 100),
      timeoutS,
      reconnectS: pick(1, 3, 15),
      spreadS: pick(1, timeoutS),
      cutEvery: pick(1, 1, 2, 5)
    }
    const node = new AnalysedNode({ isPaced: true })
    const oldMinutes = pick(6, 20, 60)
    serve(node, site, oldMinutes * MINUTE)
    serve(node.upgrade(), { ...site, spreadS: pick(1, timeoutS) }, 30 * MINUTE)
    t.is(node.view.state, 'passed', JSON.stringify({ ...site, oldMinutes }))
  }
})

test('a baseline with one wave of timeouts blames nothing, but new cuts are a regression', (t) => {
  const site = { clients: 30, timeoutS: 300, reconnectS: 1, spreadS: 1, cutEvery: 2 }
  for (const [timeoutS, state] of [
    [300, 'passed'],
    [5, 'regressed']
  ] as const) {
    const node = new AnalysedNode({ isPaced: true })
    serve(node, site, 6 * MINUTE)
    serve(node.upgrade(), { ...site, timeoutS, spreadS: timeoutS }, 30 * MINUTE)
    t.is(node.view.state, state)
  }
})
