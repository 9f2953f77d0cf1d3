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
