// Tests running a large simulation in a worker thread.
import test from 'brittle'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { runSimulation } from '../../../../lib/cli/publish/rehearsal/run-simulation.ts'
import { crash, longTimeout, planFor } from '../../../support/publisher/simulation.ts'

const nodes = 60
const fleet = { seed: 4, nodes, policy: planFor(nodes), basePpm: 10_000, effect: crash(20) }

test('a worker gives the same result as the main thread', longTimeout, async (t) => {
  const hours: number[][] = []
  const [inline, inWorker] = await Promise.all(
    [Infinity, 1].map(async (largeNodes, at) => {
      const progress: number[] = (hours[at] = [])
      const { signal } = new AbortController()
      return await runSimulation(fleet, {
        signal,
        largeNodes,
        onProgress: (forMs) => progress.push(forMs)
      })
    })
  )
  t.ok((hours[0]?.length ?? 0) > 0)
  t.alike(hours[1], hours[0])
  t.alike(inWorker, inline)
})

test('a simulation in a worker can be aborted', longTimeout, async (t) => {
  const stop = new AbortController()
  const onProgress = (): void => stop.abort()
  t.is(await runSimulation(fleet, { signal: stop.signal, largeNodes: 1, onProgress }), null)
})

test('a worker crash is reported as INTERNAL', longTimeout, async (t) => {
  const { signal } = new AbortController()
  // An invalid policy makes the worker throw.
  const broken = { ...fleet, policy: null as never }
  const error = await runSimulation(broken, { signal, largeNodes: 1, onProgress: () => {} }).catch(
    (thrown: unknown) => thrown
  )
  t.ok(isOtaError(error, 'INTERNAL'))
})
