/** Seeds that have found a fault. */
import test from 'brittle'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { drawHistory, drawHistoryIn } from '../../support/histories/hardships.ts'
import { drawBasicHistory } from '../../support/histories/history.ts'
import { drawInputHistory } from '../../support/histories/inputs/input-history.ts'
import { playInputs } from '../../support/histories/inputs/input-world.ts'
import { drawLyingHistory, playLying } from '../../support/histories/lying-member.ts'
import { play } from '../../support/histories/world.ts'

const timeout = 10 * MINUTE

test('seeds that once failed pass', { timeout }, async (t) => {
  // A resume that discarded the verdicts, a superseded release that a late server passed over, a
  // resume that waited for a quarantined server, a fleet without any app, and a clock set back.
  for (const seed of [196, 539, 671, 711, 734])
    t.is((await play(drawHistory(seed))).violation?.message, undefined, `seed ${seed}`)
  // A resume during the canary's handover, canaries that their hosts keep from a result, and errors
  // during a rollback.
  for (const seed of [1147, 1318, 1870, 1343])
    t.is((await play(drawHistory(seed))).violation?.message, undefined, `seed ${seed}`)
  // A rollback that a successor cancelled without end, and a release in service that was deleted.
  for (const seed of [273, 987])
    t.is((await play(drawHistory(seed))).violation?.message, undefined, `seed ${seed}`)
  // A server with a fast clock, which took the others for gone and completed the rollout alone.
  t.is((await play(drawHistory(1869))).violation?.message, undefined, 'seed 1869')
  // A server that returned to a superseded release, and must not report on it.
  for (const seed of [556, 1109])
    t.is((await play(drawHistory(seed))).violation?.message, undefined, `seed ${seed}`)
  // A canary whose previous version had been halted and no longer started.
  t.is((await play(drawHistory(1236))).violation?.message, undefined, 'seed 1236')
  // A bad release that passed against a baseline which was half outage.
  for (const seed of [1275, 1820])
    t.is((await play(drawHistory(seed))).violation?.message, undefined, `seed ${seed}`)
  // A server that went on catching up although a later release had completed.
  t.is((await play(drawHistory(1278))).violation?.message, undefined, 'seed 1278')
  // A server that was behind before it left an aborted release, and stayed so.
  t.is((await play(drawHistory(1360))).violation?.message, undefined, 'seed 1360')
  // A newcomer in an outage, which took idle servers for gone and tried an abandoned release.
  t.is((await play(drawHistory(1717))).violation?.message, undefined, 'seed 1717')
  // A server that went back to a release which it had passed in seconds, and others had found faulty.
  t.is((await play(drawHistory(1733))).violation?.message, undefined, 'seed 1733')
  // A halt whose voters were all revoked, and a revoked fleet that --wait took for a stall.
  for (const seed of [146, 1145])
    t.is((await play(drawBasicHistory(seed))).violation?.message, undefined, `seed ${seed}`)
})

test('a canary does not wait for a halted version to recover', { timeout }, async (t) => {
  const { violation, trace } = await play({
    ...drawHistory(1236),
    steps: [
      { tag: 'join', afterMs: 607_000 },
      { tag: 'release-flawed', quality: 'late', afterMs: 2_681_000 },
      { tag: 'release', quality: 'errors', via: 'ci', startMs: 1_000, afterMs: 467_000 }
    ]
  })
  t.is(violation?.message, undefined)
  const starts: string[] = trace.join('\n').match(/(?<=server-5 starts )\d+/g) ?? []
  t.is(starts.slice(starts.indexOf('3')).join(), '3,2,3,2,1,3,1,3,1,4')
})

test('seeds that once failed in an open network pass', { timeout }, async (t) => {
  for (const [fault, seeds] of [
    ['a server that alternated between two failing releases was not listed', [1]],
    ['the first release was forgotten once it was superseded or old', [16, 29, 150, 159]],
    ['a server that lagged never joined the next rollout', [40]],
    ['a failed rollback was repeated every minute while a release was staged', [170]],
    ['one forged record made a queued release seem live', [41, 47, 58, 111]],
    ['a server that joined late baked half as long as the others', [1206]],
    ['a server is not behind a release that only a minority has completed', [1262]],
    ['a server that had failed turned a forged success into a completion', [1857]],
    ['a server that had failed kept a rollout blocked that all others had completed', [1878]],
    ['one forged presence record hid that a server was behind', [1164]],
    ['a forged report drew a server to a queued release that the other had skipped', [1318]]
  ] as const) {
    for (const seed of seeds) {
      const { violation } = await play(drawHistoryIn('open', seed))
      t.is(violation?.message, undefined, `seed ${seed}: ${fault}`)
    }
  }
})

test('seeds with inputs that once failed pass', { timeout }, async (t) => {
  for (const [fault, seed] of [
    ['a node that had moved to another channel was still awaited', 6],
    ['two nodes of an open network kept following different rollouts', 115],
    ['--wait reported a staged rollout complete that most members had yet to take', 174],
    ['a node that waited for its operator left the list of problems for a while', 237],
    ['the queue waited for a node on which the release had failed out of turn', 257],
    ['--wait took the first release of a new epoch for a first install', 260],
    ['a follower never took the first release of a channel without members', 294],
    ['--wait took a rollout for a first install until its first canary had enrolled', 447],
    ['a node that had just restarted gave up a rollout whose reports it had yet to receive', 451],
    ['a failure hastened a widen, and a node of a skipped stage failed unseen', 563],
    ["--wait never saw a new epoch's first release complete in an open network", 651],
    ['an excluded node made its second attempt beside the canary', 911]
  ] as const) {
    const { violation } = await playInputs(drawInputHistory(seed))
    t.is(violation?.message, undefined, `seed ${seed}: ${fault}`)
  }
})

test('seeds with a lying member that once failed pass', { timeout }, async (t) => {
  for (const [fault, seed] of [
    ['one halt was the majority of four nodes, under a plan for one', 4],
    ['an expired halt counted again once the only member was replaced', 5],
    ['an expired halt counted again once all other members were replaced', 12],
    ['a member that was off halted a release once the one that ran it was revoked', 35],
    ['the first members to halt left the others without a majority to confirm it', 88],
    ["a follower took a new member's first install for a completion", 89]
  ] as const) {
    const { violation } = await playLying(drawLyingHistory(seed))
    t.is(violation?.message, undefined, `seed ${seed}: ${fault}`)
  }
})
