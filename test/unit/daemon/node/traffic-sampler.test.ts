import test from 'brittle'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import type { AppMeasurement } from '../../../../lib/core/records/measurement.ts'
import { emptyCanary } from '../../../../lib/core/rollout/analysis/driver.ts'
import { TrafficSampler } from '../../../../lib/daemon/node/analysis/traffic-sampler.ts'

test('the reason why an app is not measured outlasts the gap of a handover', async (t) => {
  const app = { slot: 'a', release: 'r', series: '1', isRouted: true, metrics: {} } as const
  const unused = { http: null, cpuMs: null, memoryBytes: null }
  let apps: AppMeasurement[] = [{ ...app, ...unused, unmeasured: 'no-proxy' }]
  const traffic = { read: async () => ({ apps, split: null }), split: async () => false }
  const clock = { steadyMs: () => 0, wallMs: () => 0 } as Clock
  const sampler = new TrafficSampler(clock, traffic, { canary: emptyCanary }, () => 'r')
  await sampler.read()
  apps = []
  await sampler.read()
  t.is(sampler.unmeasured, 'the app is not behind a proxy')
  apps = [{ ...app, ...unused, unmeasured: null }]
  await sampler.read()
  t.is(sampler.unmeasured, null, 'the next version is')
})

test('a window says whether only clients on this machine were served', async (t) => {
  const app = { slot: 'a', release: 'r', series: '1', isRouted: true, metrics: {} } as const
  const unused = { unmeasured: null, cpuMs: null, memoryBytes: null }
  const counts = { serverErrors: 0, resets: 0, aborted: 0, latency: [], latencySumMs: 0 }
  let apps: AppMeasurement[] = []
  const traffic = { read: async () => ({ apps, split: null }), split: async () => false }
  const clock = { steadyMs: () => 0, wallMs: () => 0 } as Clock
  const sampler = new TrafficSampler(clock, traffic, { canary: emptyCanary }, () => 'r')
  const read = async (successes: number, local?: number) => {
    const http = { ...counts, requests: successes, ...(local !== undefined && { local }) }
    const outcomes = { successes, failures: 0, refusals: 0, unanswered: 0 }
    apps = [{ ...app, ...unused, http, outcomes }]
    return (await sampler.read()).isLocalOnly
  }
  t.absent(await read(5), 'an older launcher')
  t.ok(await read(8, 3))
  t.absent(await read(12, 6), 'one request from outside')
})
