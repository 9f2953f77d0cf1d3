/** Which silent members a plan counts, and what `release` says about them. */
import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { judgeSilence, type ChannelMember } from '../../../../lib/publisher/members/channel-size.ts'
import {
  callRoll,
  reportSilence,
  warnIfOnlyPeer
} from '../../../../lib/publisher/release/roll-call.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'

const nowMs = 100 * DAY

function member(name: string, silentMs: number, more: Partial<ChannelMember> = {}): ChannelMember {
  return { key: name, name, seenMs: nowMs - silentMs, joinedMs: 0, isAlone: false, ...more }
}

function countOf(
  heard: readonly ChannelMember[],
  silent: readonly ChannelMember[],
  lastReleaseMs = nowMs
): number {
  return heard.length + judgeSilence(heard, silent, { nowMs, lastReleaseMs }).counted.length
}

test('silent members count while they are probably running', (t) => {
  const a = member('a', 0)
  t.is(countOf([a], [member('b', MINUTE), member('c', 10 * MINUTE)]), 3, 'just lost')
  t.is(countOf([a], [member('b', HOUR), member('c', HOUR)]), 1, 'its peers would have heard it')
  const gateway = ['b', 'c'].map((name) => member(name, 20 * DAY, { isAlone: true }))
  t.is(countOf([a], gateway, nowMs - 20 * DAY), 3, 'alone, and there at the last release')
  t.is(countOf([a], gateway, nowMs - 10 * DAY), 1, 'not there at the last release')
})

test('servers that were replaced never inflate a plan', (t) => {
  for (const size of [1, 3, 60]) {
    for (const isAlone of [false, true]) {
      const generation = (age: number): ChannelMember[] =>
        Array.from({ length: size }, (_, i) =>
          member(`${age}-${i}`, age * 2 * MINUTE, {
            isAlone,
            joinedMs: nowMs - (2 * age + 1) * MINUTE
          })
        )
      t.is(countOf(generation(0), [1, 2, 3, 4].flatMap(generation)), size)
    }
  }
})

test('after a fleet has shrunk, the rest is a majority or has a small plan', (t) => {
  for (const left of [1, 10, 30, 200]) {
    const heard = Array.from({ length: left }, (_, i) => member(`a${i}`, 0))
    const nodes = countOf(
      heard,
      Array.from({ length: 500 }, (_, i) => member(`b${i}`, MINUTE))
    )
    t.ok(2 * left > nodes || compilePlan('auto', { nodes }).plan.small, `${nodes} for ${left}`)
  }
})

test('release names the members that it cannot reach, and those that need it', async (t) => {
  const fleet = new SimulatedFleet({ nodes: 3 })
  fleet.release(1, compilePlan('fast', { nodes: 3 }))
  const known = fleet.nodes.map(({ key }, slot) => {
    const seenMs = fleet.nowMs - HOUR
    const slots = [{ invite: toZ32(key), slot }]
    const names = [{ name: `web-${slot}`, seenMs }]
    return { key: toZ32(key), names, slots, channel: 'stable', isAlone: true, seenMs }
  })
  const statuses = [{ key: fleet.nodes[0]!.key, report: { isAlone: true } }]
  const home = {
    authority: fleet,
    peer: { pool: fleet.pool, gossip: { status: { table: { list: () => statuses } } } },
    publisher: {
      paths: { home: 'home' },
      disk: { read: () => Promise.resolve(fromText(JSON.stringify({ v: 1, nodes: known }))) }
    }
  } as unknown as Parameters<typeof warnIfOnlyPeer>[1]
  const row = makeRow('web-0', { key: known[0]!.key, ageMs: 0, channel: 'stable', member: true })
  const list = { atMs: fleet.nowMs, peers: 1, ageMs: 0, sample: false, total: 1, nodes: [row] }
  const warnings: string[] = []
  const out = { warn: (text: string) => warnings.push(text) }
  const operation = { out } as unknown as Parameters<typeof reportSilence>[0]
  reportSilence(operation, callRoll(home, 'stable', list, known), fleet.nowMs)
  t.ok(/^the plan includes 2 nodes that did not answer: web-1 .*web-2 /.test(warnings.pop() ?? ''))
  const { body } = fleet.trustState.releases[0]!
  await warnIfOnlyPeer(operation, home, body, { ...list, peers: 2 })
  t.alike(warnings, [], 'a seeder connects them')
  await warnIfOnlyPeer(operation, home, body, list)
  t.ok(warnings[0]?.startsWith('web-0 has no peer but this machine'))
})
