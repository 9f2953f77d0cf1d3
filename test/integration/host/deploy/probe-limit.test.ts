/** An app's rate limit and the node's probes: whatever the limit, a working app counts as working. */
import { createServer } from 'node:http'
import test, { type TestContext } from 'brittle'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { HealthMonitor } from '../../../../lib/host/deploy/health/health-monitor.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { listen } from '../../../support/host/proxies.ts'

const windowMs = 15 * MINUTE

interface App {
  /** Requests in each window, of which `used` are gone at the start. */
  readonly limit: number
  readonly used?: number
  readonly isReady: (ageMs: number) => boolean
  readonly mayStartLimited?: boolean
}

/** Probes for two windows, skipping the time between two probes. */
async function watch(t: TestContext, { limit, used = 0, isReady, mayStartLimited = false }: App) {
  const probes = [used, 0, 0]
  let nowMs = 0
  const server = createServer((_, response) => {
    const isLimited = ++probes[Math.floor(nowMs / windowMs)]! > limit
    response.writeHead(isLimited ? 429 : isReady(nowMs) ? 200 : 503).end()
  })
  const addresses = { web: `127.0.0.1:${await listen(t, server)}` }
  const { promise: ended, resolve } = Promise.withResolvers<void>()
  const after = (delayMs: number, next: () => void) => {
    nowMs += delayMs
    const isOver = nowMs >= 2 * windowMs || changes.includes('start-timeout')
    const timer = setImmediate(isOver ? resolve : next)
    return () => clearImmediate(timer)
  }
  const spec = {
    probes: [{ tag: 'http', listen: 'web', path: '/', expect: 200 } as const],
    intervalMs: 2 * SECOND,
    timeoutMs: MINUTE,
    badForMs: 10 * SECOND,
    startTimeoutMs: 2 * MINUTE
  }
  const changes: string[] = []
  const target = { addresses, startedMs: 0, run: () => Promise.reject(), mayStartLimited }
  const clock = { ...realClock(), steadyMs: () => nowMs, after }
  new HealthMonitor(clock, spec, target, (change) => changes.push(change)).start()
  await ended
  return { changes, probes }
}

test('the probes neither fail on a limit, nor go on using it up', async (t) => {
  for (const limit of [20, 30, 100]) {
    for (const startMs of [0, 5 * SECOND, 15 * SECOND]) {
      const { changes, probes } = await watch(t, { limit, isReady: (ms) => ms >= startMs })
      t.alike(changes, ['healthy'], `${limit} requests, ready after ${startMs} ms`)
      t.ok(probes[1]! <= 15)
    }
  }
})

test('a new process may inherit a used limit only if earlier probes explain that', async (t) => {
  const app = { limit: 30, used: 30, isReady: () => true }
  t.alike((await watch(t, { ...app, mayStartLimited: true })).changes, ['healthy'])
  t.alike((await watch(t, app)).changes, ['start-timeout'])
})

test('a limit does not hide an app that is broken', async (t) => {
  const never = { limit: 5, isReady: () => false, mayStartLimited: true }
  t.alike((await watch(t, never)).changes, ['start-timeout'])
  const later = await watch(t, { limit: 30, isReady: (ms) => ms < windowMs })
  t.alike(later.changes.slice(0, 2), ['healthy', 'unhealthy'])
})
