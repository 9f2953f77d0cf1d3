/**
 * Six members run a real peer-to-peer program under load. A good release completes, and `verify.peer`
 * and `metrics` each halt a bad one by themselves. Without default timers, the analysis takes 90 s.
 */
import assert from 'node:assert/strict'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Community } from '../kubo/community.ts'
import { startsOf } from '../kubo/kubo.ts'
import type { Participant } from '../kubo/participant.ts'

export interface PeerProgram {
  prepare(members: readonly Participant[]): Promise<void>
  /** Writes the folder `build`, with `ota` in place of those keys. It notes its starts for `startsOf`. */
  build(maintainer: Participant, version: string, changes: { isBad: boolean; ota: object }): void
  /** Makes one member fetch something from another. */
  transfer(from: Participant, to: Participant): Promise<unknown>
}

export const shortPlan = {
  policy: 1,
  prefetch: '1s',
  gate: { checkpoints: ['10s', '90s', '120s', '240s', '480s'], settle: '4s' }
}

const badReleases = [
  { version: '1.2.0', ota: { metrics: undefined }, finding: /verify\.peer failed on/ },
  { version: '1.3.0', ota: { verify: undefined }, finding: /regression in metric/ }
]

export async function checkByPeers(community: Community, program: PeerProgram): Promise<void> {
  const { hasDefaultTimers, log } = community.options
  const [ana, members] = [await community.add('ana'), await community.addMany('member', 6)]
  const release = async (version: string, isBad = false, ota = {}): Promise<string> => {
    program.build(ana, version, { isBad, ota })
    const plan = hasDefaultTimers ? '' : ' --plan plan.json'
    const startMs = performance.now()
    const output = await ana.run(
      `ota-publish release build --wait --timeout 40m${plan}`,
      isBad ? 17 : 0
    )
    const minutes = (performance.now() - startMs) / MINUTE
    log(`${version} ${isBad ? 'was halted' : 'completed'} after ${minutes.toFixed(1)} min`)
    assert.ok(isBad || minutes <= 12, 'a good release takes at most 12 minutes')
    return output
  }
  await program.prepare(members)
  ana.write('plan.json', JSON.stringify(shortPlan))
  await ana.run('ota-publish init --name peers --solo --slots 64')
  for (const [index, member] of members.entries()) {
    ana.send('peers.invite', member)
    member.start(`ota-node run --invite peers.invite --slot ${index + 1}`)
  }
  assert.match(await release('1.0.0'), /not tested by peers/)
  await community.untilRunning('1.0.0', members)
  const load = startLoad(program, members)
  try {
    await community.until('a baseline', () => load.rounds() > 30)
    assert.match(await release('1.1.0'), /judged +by metric \w+, verify\.peer/)
    await community.untilRunning('1.1.0', members)
    const analyses = members.map(({ status }) => status?.analysis)
    for (const analysis of analyses) log(`${analysis?.text}`)
    assert.ok(analyses.some((one) => one?.state === 'passed' && one.peerTest === 'passed'))
    assert.ok(
      analyses.every((one) => one?.attempt === 1),
      'no node has rolled back'
    )
    for (const { version, ota, finding } of badReleases) {
      assert.match(await release(version, true, ota), finding)
      await community.untilRunning('1.1.0', members)
      assert.equal(members.filter((member) => startsOf(member).includes(version)).length, 1)
    }
  } finally {
    load.stop()
  }
}

/** In each round, every member fetches from another one. */
function startLoad(program: PeerProgram, members: readonly Participant[]) {
  let rounds = 0
  const timer = setInterval(() => {
    const distance = 1 + (rounds++ % (members.length - 1))
    for (const [index, from] of members.entries())
      program.transfer(from, members[(index + distance) % members.length]!).catch(noop)
  }, 4 * SECOND)
  return { rounds: () => rounds, stop: () => clearInterval(timer) }
}
