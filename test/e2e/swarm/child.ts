import { Authority } from '../../../lib/core/authority/authority.ts'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import type { Clock, Log } from '../../../lib/core/base/ports.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import { GossipNetwork } from '../../../lib/net/gossip/gossip-network.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { realRandom } from '../../../lib/host/system/random.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { actNetwork, brakeBy } from '../../support/net/signer-evidence.ts'
import { person, testNowMs } from '../../support/core/statements.ts'
import type { SwarmMessage, SwarmCommand } from './messages.ts'

/**
 * One swarm node process with a real authority store, pool and gossip network. It reports its state
 * and peers to the parent and publishes on command.
 */
const [folder = '', bootstrap = ''] = process.argv.slice(2)
const network = actNetwork()
const { first, release } = network.statements
const startedMs = performance.now()
const real = realClock()
const clock: Clock = {
  wallMs: () => testNowMs + Math.round(performance.now() - startedMs),
  steadyMs: () => real.steadyMs(),
  after: (delayMs, fn) => real.after(delayMs, fn)
}
let rejects = 0
const log: Log = (event) => {
  if (event === 'gossip-reject') rejects += 1
}
const authority = await Authority.open(realDisk(), log, {
  folder,
  join: { network: network.id, checkpoint: null },
  nowMs: () => clock.wallMs()
})
const pool = new Pool(authority.trustState)
const follow = (): void =>
  pool.setContext({
    trustState: authority.trustState,
    hadDigest: (digest: Bytes) => authority.hadDigest(digest)
  })
follow()
await authority.intake(first, 'test')
const gossip = new GossipNetwork(clock, realRandom(), log, {
  authority,
  pool,
  options: {
    network: network.id,
    keyPair: null,
    port: null,
    host: '127.0.0.1',
    peers: [],
    bootstrap: bootstrap.split(',').map((port) => ({ host: '127.0.0.1', port: Number(port) })),
    rendezvous: false,
    membership: null,
    nodePair: null
  }
})

const reported = new Set<string>()

/** Reports the arrival of the release and of the brake, once each. */
function reportArrivals(): void {
  const state = {
    release: authority.trustState.releases.length > 0,
    brake: (pool.brakes(toHex(network.release), clock.wallMs()).live.length ?? 0) > 0
  }
  for (const [what, arrived] of Object.entries(state)) {
    if (!arrived || reported.has(what)) continue
    reported.add(what)
    send({ tag: 'has', what, atMs: Date.now() })
  }
}

function send(message: SwarmMessage): void {
  process.send?.(message)
}

authority.onChange(() => {
  follow()
  reportArrivals()
})
gossip.onChange(reportArrivals)
process.on('message', (command: SwarmCommand) => {
  if (command === 'look') {
    const peers = gossip.peers().filter(({ ready }) => ready)
    send({
      tag: 'seen',
      key: toHex(gossip.key),
      peers: peers.map(({ key, outbound }) => ({ key: toHex(key), outbound })),
      rssBytes: process.memoryUsage().rss,
      cpuMs: (process.cpuUsage().user + process.cpuUsage().system) / 1_000,
      traffic: gossip.traffic,
      rejects
    })
  } else if (command === 'release') void authority.intake(release, 'test')
  else if (command === 'brake') gossip.publish(brakeBy(network, person(1)))
  else void gossip.close().then(() => process.exit(0))
})
process.on('disconnect', () => process.exit(1))
await gossip.ready()
send({ tag: 'up' })
