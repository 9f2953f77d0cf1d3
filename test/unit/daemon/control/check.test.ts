// Tests `ota-node check`, which queries all peers for new statements.
import test from 'brittle'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { checkForUpdates } from '../../../../lib/daemon/control/handlers.ts'
import type { PeerView } from '../../../../lib/net/gossip/options.ts'
import type { StatusView } from '../../../../lib/daemon/node/views/views.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import { nodeOf } from '../../../support/core/authority.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  makeRelease,
  signRelease
} from '../../../support/core/statements.ts'
import { codeOf } from '../../../support/error-code.ts'

const network = foundNetwork()
const release = signRelease(network.id, makeRelease(network.id))

/** A clock that advances only when a timer is set. */
function drivenClock(): Clock {
  let nowMs = 0
  return {
    wallMs: () => nowMs,
    steadyMs: () => nowMs,
    after: (delayMs, fn) => {
      setImmediate(() => {
        nowMs += delayMs
        fn()
      })
      return () => undefined
    }
  }
}

interface Options {
  readonly peers: number
  /** Statements the peers deliver when queried. */
  readonly theirs?: readonly Statement[]
  readonly running?: { readonly epoch: number; readonly seq: number } | null
  readonly searchStep?: number
}

async function setUp({ peers, theirs = [], running = null, searchStep = 0 }: Options) {
  const node = await nodeOf(network)
  const { authority } = node
  const asked: boolean[] = []
  const clock = drivenClock()
  const peer = (): PeerView => ({
    key: idOf(1),
    outbound: true,
    running: null,
    verdict: 'none',
    protoLow: 1,
    protoHigh: 1,
    skewMs: 0,
    trustVersion: 1,
    digest: authorityDigest(authority.trustState),
    member: null,
    ready: true
  })
  const gossip = {
    searchStep,
    relayAddress: () => null,
    behind: () => null,
    peers: () => Array.from({ length: peers }, peer),
    search: (on: boolean) => {
      asked.push(on)
      if (on) node.take(...theirs).catch((error: unknown) => t.fail(String(error)))
    }
  }
  const t = {
    fail: (text: string): never => {
      throw new Error(text)
    }
  }
  // No other status field is read.
  const id = running?.seq === 1 ? idOfStatement(release) : new Uint8Array(32)
  const view = { channel: 'stable', running: running && { ...running, release: toZ32(id) } }
  const status = async () => await Promise.resolve(view as StatusView)
  return {
    asked,
    clock,
    run: async () =>
      await checkForUpdates(
        { status },
        { clock, authority, pool: new Pool(authority.trustState), gossip }
      )
  }
}

test('check fetches and lists new statements', async (t) => {
  const { run, asked } = await setUp({ peers: 2, theirs: [release] })
  const { news, newest, asked: count, agree, message } = await run()
  t.alike(news, [{ id: toZ32(idOfStatement(release)), type: 'release' }])
  t.is(newest, toZ32(idOfStatement(release)))
  t.alike([count, agree], [2, 2])
  t.ok(message.startsWith('2 peers asked: 1 statement received, newest release '), message)
  t.alike(asked, [true, false], 'the search is started and stopped')
})

test('reports NOTHING_TO_DO without updates and NO_PEERS without peers', async (t) => {
  t.is(await codeOf((await setUp({ peers: 1 })).run()), 'NOTHING_TO_DO')
  const same = await setUp({ peers: 1, theirs: [release], running: { epoch: 1, seq: 1 } })
  t.is((await same.run()).newest, null, 'the received release is already running')
  t.is(await codeOf(same.run()), 'NOTHING_TO_DO', 'it is not reported twice')
  const alone = await setUp({ peers: 0, theirs: [release] })
  t.is(await codeOf(alone.run()), 'NO_PEERS')
  t.alike(alone.asked, [], 'no search was started')
})

test('an already known newer release is still reported', async (t) => {
  const { run } = await setUp({ peers: 1, theirs: [release], running: { epoch: 1, seq: 0 } })
  await run()
  const { news, newest } = await run()
  t.alike([news, newest], [[], toZ32(idOfStatement(release))])
})

test('check finishes in bounded time and leaves an existing search running', async (t) => {
  const { asked, clock, run } = await setUp({ peers: 1, searchStep: 3, theirs: [release] })
  await run()
  t.ok(clock.steadyMs() <= 7_000, `${clock.steadyMs()} ms`)
  t.alike(asked, [true], 'the search is not stopped')
})
