// A large fleet is played in a thread of its own: the same story, and a person can stop it.
import test from 'brittle'
import { isOtaError } from '../../lib/base/errors.ts'
import { playOnce } from '../../lib/cli/publish/rehearsal/play.ts'
import { crash, patient, planFor } from '../sim/fleets.ts'

const nodes = 300
const fleet = { seed: 4, nodes, policy: planFor(nodes), basePpm: 10_000, effect: crash(20) }

test('a fleet tells the same story in a thread as it does here', patient, async (t) => {
  const hours: number[][] = []
  const [here, apart] = await Promise.all(
    [Infinity, 1].map(async (largeNodes, at) => {
      const told: number[] = (hours[at] = [])
      const { signal } = new AbortController()
      return await playOnce(fleet, { signal, largeNodes, played: (forMs) => told.push(forMs) })
    })
  )
  t.ok((hours[0]?.length ?? 0) > 0)
  t.alike(hours[1], hours[0])
  t.alike(apart, here)
})

test('a play in a thread ends when a person stops it', patient, async (t) => {
  const stop = new AbortController()
  const played = (): void => stop.abort()
  t.is(await playOnce(fleet, { signal: stop.signal, largeNodes: 1, played }), null)
})

test('a thread that breaks is an error with a code', patient, async (t) => {
  const { signal } = new AbortController()
  // what no caller of ours passes: the thread throws at once
  const broken = { ...fleet, policy: null as never }
  const error = await playOnce(broken, { signal, largeNodes: 1, played: () => {} }).catch(
    (thrown: unknown) => thrown
  )
  t.ok(isOtaError(error, 'INTERNAL'))
})
