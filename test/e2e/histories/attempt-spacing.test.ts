/** The time between the two attempts of a release that crashes, on real nodes with default timers. */
import test from 'brittle'
import {
  drawOutageHistory,
  playOutage,
  type OutageHistory
} from '../../support/histories/outage-history.ts'

/** The seconds from the first failure's report to the next start. */
async function pauseOf(changes: Partial<OutageHistory>): Promise<number> {
  const fleet = { servers: 2, followers: 0, rollout: 'default', connectMs: 0, forMs: 0 } as const
  const history = { ...drawOutageHistory(1, 'bad'), ...fleet, defectMs: 0, ...changes }
  const { violation, trace } = await playOutage(history)
  if (violation !== null) throw new Error(violation)
  const failed = trace.findIndex((line) => line.includes('report failed'))
  const next = trace.slice(failed).find((line) => line.includes('edge cutover'))!
  return 60 * (Number.parseFloat(next) - Number.parseFloat(trace[failed]!))
}

test('a second attempt follows within seconds if the old version was restarted and has worked', async (t) => {
  t.ok((await pauseOf({ web: 'none', worker: 'exit', handover: 'overlap' })) < 30)
  t.ok((await pauseOf({ web: 'exit', worker: 'none', handover: 'exclusive' })) < 30)
})

test('otherwise the attempts are two minutes apart, under any plan', async (t) => {
  for (const rollout of ['default', 'staged'] as const) {
    const servers = rollout === 'staged' ? 5 : 2
    const seconds = await pauseOf({
      web: 'exit',
      worker: 'none',
      handover: 'overlap',
      rollout,
      servers
    })
    t.ok(seconds >= 119 && seconds < 150, `${rollout}: ${seconds} s`)
  }
})
