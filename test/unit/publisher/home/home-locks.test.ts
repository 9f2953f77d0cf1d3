import test, { type TestContext } from 'brittle'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { requestHomeLock, tryHomeLock } from '../../../../lib/publisher/home/home-locks.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { codeOf } from '../../../support/error-code.ts'
import { until } from '../../../support/wait.ts'

const { signal } = new AbortController()

/** Its clock advances by five seconds with every wait. */
async function openHome(t: TestContext) {
  let nowMs = 0
  const clock: Clock = {
    wallMs: () => nowMs,
    steadyMs: () => nowMs,
    after(_, fn) {
      nowMs += 5_000
      const timer = setImmediate(fn)
      return () => clearImmediate(timer)
    }
  }
  return { ...openContext(await t.tmp(), {}), clock }
}

test('commands wait their turn behind a holder that works for minutes, and say so', async (t) => {
  const publisher = await openHome(t)
  const holder = await tryHomeLock(publisher, 'store')
  const said = new Set<string>()
  const out = { progress: (what: string) => void said.add(what) }
  const take = async () => (await requestHomeLock(publisher, 'store', { signal, out })).close()
  const waiting = Promise.all([take(), take(), take()])
  await until(() => publisher.clock.steadyMs() > 2 * MINUTE, 0)
  holder?.close()
  await waiting
  t.alike([...said], ['waiting for another command of this home'])
})

test('a holder that never lets go is an error', async (t) => {
  const publisher = await openHome(t)
  const holder = await tryHomeLock(publisher, 'store')
  t.teardown(() => holder?.close())
  t.is(await codeOf(requestHomeLock(publisher, 'store', { signal })), 'LOCKED')
})
