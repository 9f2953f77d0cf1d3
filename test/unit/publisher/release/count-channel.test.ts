/** A count may end early, but never with fewer nodes than one that waits for its timers. */
import test from 'brittle'
import { alloc } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { DAY, SECOND } from '../../../../lib/core/base/units.ts'
import { countChannel } from '../../../../lib/publisher/release/sync-fleet.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'

interface Server {
  /** When its answer to the poll arrives. */
  readonly answersMs: number
  /** `listed`: a peer has an old status of it. `dialled`: a dial to it is under way until it answers. */
  readonly known: 'listed' | 'dialled'
}

async function count(servers: readonly Server[]) {
  const startMs = 30 * DAY
  let elapsedMs = 0
  const list = () =>
    servers.flatMap(({ answersMs, known }, index) => {
      const hasAnswered = elapsedMs >= answersMs
      if (!hasAnswered && known !== 'listed') return []
      const ageMs = hasAnswered ? elapsedMs - answersMs : elapsedMs + 60 * SECOND
      const report = makeReport({ name: `web-${index}`, channel: 'stable', hasStopped: false })
      return [{ key: alloc(32).fill(index + 1), ageMs, report }]
    })
  const clock = {
    steadyMs: () => elapsedMs,
    wallMs: () => startMs + elapsedMs,
    after(ms: number, run: () => void) {
      setImmediate(() => {
        elapsedMs += ms
        run()
      })
      return noop
    }
  }
  const gossip = {
    peers: () => [{ ready: true }],
    names: { list },
    status: { poll: noop, table: { list } },
    startSyncRound: noop,
    hasHeardAllPeers: () =>
      servers.every(({ known, answersMs }) => known !== 'dialled' || elapsedMs >= answersMs)
  }
  const pool = { members: () => [], memberOf: () => ({ labels: {} }), presence: new Map() }
  const peer = {
    gossip,
    pool,
    census: () => 0,
    memberships: () => [],
    countSyncedPeers: () => 1,
    isSettled: () => true,
    saveCensus: noop
  }
  const session = {
    publisher: { clock, disk: { read: async () => null }, paths: { home: '' } },
    authority: { trustState: { releases: [], trust: null } },
    peer,
    poller: null
  }
  const operation = { out: { progress: noop }, signal: new AbortController().signal }
  const counted = await countChannel(operation as never, session as never, 'stable')
  return { nodes: counted?.nodes, elapsedMs }
}

test('a count ends with the last answer, and includes every node that answers in time', async (t) => {
  const random = new SeededRandom(1)
  for (let round = 0; round < 40; round++) {
    const servers = Array.from({ length: 1 + Math.floor(random.next() * 5) }, (): Server => ({
      answersMs: 1 + Math.floor(random.next() ** 3 * 1.9 * SECOND),
      known: random.next() < 0.5 ? 'listed' : 'dialled'
    }))
    const lastMs = Math.max(...servers.map(({ answersMs }) => answersMs))
    const { nodes, elapsedMs } = await count(servers)
    t.is(nodes, servers.length)
    t.ok(elapsedMs >= lastMs && elapsedMs <= lastMs + 125, `${elapsedMs} ms for ${lastMs} ms`)
  }
})

test('a node that is known but silent is awaited, and stays in the count', async (t) => {
  const { nodes, elapsedMs } = await count([
    { answersMs: 10, known: 'listed' },
    { answersMs: Infinity, known: 'listed' }
  ])
  t.is(nodes, 2)
  t.ok(elapsedMs >= 6 * SECOND)
})
