import { getEventListeners } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import test from 'brittle'
import { KeyedMutex, SerialQueue } from '../../../../lib/core/base/queue.ts'
import { sleep } from '../../../../lib/core/base/sleep.ts'
import { SimClock } from '../../../../lib/publisher/sim/tick-scheduler.ts'

test('a failed task does not stop the queue', async (t) => {
  const queue = new SerialQueue()
  const failed = queue.run(() => Promise.reject(new Error('first')))
  const next = queue.run(() => Promise.resolve(2))
  await t.exception(failed, /first/)
  t.is(await next, 2)
})

test('tasks wait only for earlier tasks with the same key', async (t) => {
  const mutex = new KeyedMutex()
  const finished: string[] = []
  void mutex.run('a', async () => finished.push(await setImmediate('a1')))
  void mutex.run('a', async () => finished.push('a2'))
  void mutex.run('b', async () => finished.push('b'))
  await mutex.idle()
  t.alike(finished, ['b', 'a1', 'a2'])
})

test('sleep ends on time or on abort, and leaves no timer or listener', async (t) => {
  const clock = new SimClock(0)
  const controller = new AbortController()
  const { signal } = controller
  const timed = sleep(clock, 100, signal)
  clock.step(100)
  await timed
  t.is(getEventListeners(signal, 'abort').length, 0)
  const aborted = sleep(clock, 100, signal)
  controller.abort()
  await aborted
  await sleep(clock, 100, signal)
  t.absent(clock.step(1_000))
})
