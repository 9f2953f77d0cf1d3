/** A sample of `npm run suite -- outages --proof`, and what ends the wait for damaged machines. */
import test from 'brittle'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { toShortZ32 } from '../../../lib/core/trust/z32.ts'
import {
  drawProofHistory,
  playProof,
  ProofWorld,
  type ProofHistory
} from '../../support/histories/proof-history.ts'

const slow = { timeout: 600_000 }
const base: ProofHistory = { ...drawProofHistory(1), rollout: 'default', steps: [] }

test(
  'after apply --now on the only member, its result decides for the follower',
  slow,
  async (t) => {
    for (const flaw of ['none', 'errors'] as const)
      t.is(
        (await playProof({ ...base, servers: 1, followers: 1, appliers: 1, flaw })).violation,
        null
      )
  }
)

test('two members do not replace a vanished stage together', slow, async (t) => {
  t.is((await playProof(drawProofHistory(41))).violation, null)
})

test(
  'a member on which both versions stay worse does not make room for another',
  slow,
  async (t) => {
    t.is((await playProof(drawProofHistory(95))).violation, null)
  }
)

test('a release that damages machines waits until one of them is revoked', slow, async (t) => {
  const world = new ProofWorld({ ...base, servers: 3, followers: 0, appliers: 0, flaw: 'damage' })
  const { started } = world.rules
  await world.beginRollout()
  await world.pass(7 * HOUR)
  t.alike([world.rules.violation, started.length], [null, 2])
  const waiting = world.online.find((server) => !started.includes(server))!
  const { sentence } = await waiting.node!.why(null)
  t.ok(
    started.every(({ key }) => sentence.includes(toShortZ32(key!))),
    sentence
  )
  t.ok(
    world.trace.some((line) => line.endsWith('2 stalled')),
    '--wait ends'
  )
  await world.act('revoke')
  await world.pass(3 * MINUTE)
  t.alike([world.rules.violation, started.length], [null, 3])
})
