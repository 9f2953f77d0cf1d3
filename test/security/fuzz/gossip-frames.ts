import { cpuUsage, memoryUsage } from 'node:process'
import type { Bytes } from '../../../lib/core/base/bytes.ts'
import type { Clock } from '../../../lib/core/base/ports.ts'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { FRAME } from '../../../lib/core/records/frames/frame-numbers.ts'
import { samples } from '../../support/net/frame-vectors.ts'
import {
  dialAsRogue,
  greeted,
  handlerFaults,
  rejects,
  type Rogue
} from '../../support/net/rogue-peer.ts'
import { item, makeNetwork, makeNode } from '../../support/net/test-network.ts'
import { FuzzRandom } from './random.ts'
import { mutateBytes, splice } from './mutate.ts'
import { waitFor } from '../../support/wait.ts'

/** Messages per connection. A node normally disconnects much earlier. */
const perConnection = 250
const numbers = Object.values(FRAME)

export interface WireReport {
  readonly sent: number
  /** Frames that the node rejected. */
  readonly rejects: number
  readonly connections: number
  /** Connections that the node closed. */
  readonly cut: number
  /** Honest messages relayed through the node during the flood. */
  readonly probes: number
  readonly slowestProbeMs: number
  readonly handlerFaults: number
  readonly cpuS: number
  /** Heap and external bytes after the first tenth of the flood and at its end. */
  readonly held: readonly [number, number]
}

interface Flood {
  readonly seed: string
  readonly messages: number
  /**
   * Advances the node's clock by eleven minutes on every read, so rate limits and bans never apply
   * and every message is parsed.
   */
  readonly patient: boolean
  readonly onProgress?: (sent: number) => void
}

/**
 * Sends malformed frames to a node that relays between two honest peers, reconnecting with a new
 * key after each ban.
 */
export async function floodWire(
  t: { teardown(fn: () => unknown): void },
  { seed, messages, patient, onProgress }: Flood
): Promise<WireReport> {
  const network = makeNetwork()
  const timers = patient ? { timers: leapingClock() } : {}
  const node = await makeNode(t, network, { knows: [network.first], ...timers })
  const address = node.gossip.address()!
  const [left, right] = [
    await makeNode(t, network, { peers: [address] }),
    await makeNode(t, network, { peers: [address] })
  ]
  await waitFor(
    'two honest peers',
    () => node.gossip.peers().filter(({ ready }) => ready).length === 2
  )
  const startCpu = cpuUsage()
  let [sent, connections, cut, probes, slowestProbeMs, warm] = [0, 0, 0, 0, 0, 0]
  let [rejected, faults] = [0, 0]
  while (sent < messages) {
    const closers: (() => unknown)[] = []
    const own = { teardown: (fn: () => unknown) => closers.push(fn) }
    const rogue = await dialAsRogue(own, network, { address })
    await greeted(rogue)
    connections++
    const probe = item(1, 10_000 + connections)
    const count = Math.min(perConnection, messages - sent)
    const { framesIn } = node.gossip.traffic
    // Outside a batch, the channel drops some kinds of frame while the connection is busy.
    const part = { seed, from: sent, count }
    rogue.channel.batch(() => sendMalformed(rogue, part))
    sent += count
    const begun = performance.now()
    left.gossip.publish(probe)
    await waitFor('an honest statement at the far end', () => right.pool.has(probe))
    probes++
    slowestProbeMs = Math.max(slowestProbeMs, performance.now() - begun)
    // The probe travels on other connections and can overtake the flood.
    const isRead = (): boolean => patient && node.gossip.traffic.framesIn >= framesIn + count
    await waitFor('the flood is read or cut', () => rogue.gone || isRead())
    if (rogue.gone) cut++
    else rogue.stream.destroy()
    for (const close of closers) await close()
    // Clear the events so they do not count towards memory use.
    const events = [...node.events]
    node.events.length = 0
    rejected += rejects(events)
    faults += handlerFaults(events)
    if (warm === 0 && sent >= messages / 10) warm = heldBytes()
    onProgress?.(sent)
  }
  const { user, system } = cpuUsage(startCpu)
  return {
    sent,
    rejects: rejected,
    connections,
    cut,
    probes,
    slowestProbeMs,
    handlerFaults: faults,
    cpuS: (user + system) / 1e6,
    held: [warm, heldBytes()]
  }
}

/** Bytes in use, after garbage collection if `--expose-gc` is set. */
function heldBytes(): number {
  for (let times = 0; times < 4; times++) globalThis.gc?.()
  const { heapUsed, external } = memoryUsage()
  return heapUsed + external
}

function leapingClock(): Pick<Clock, 'steadyMs' | 'after'> {
  const clock = realClock()
  let leapsMs = 0
  return {
    steadyMs: () => clock.steadyMs() + (leapsMs += 11 * MINUTE),
    after: (delayMs, fn) => clock.after(delayMs, fn)
  }
}

function sendMalformed(
  rogue: Rogue,
  { seed, from, count }: { seed: string; from: number; count: number }
): void {
  for (let number = from; number < from + count && !rogue.gone; number++) {
    const random = new FuzzRandom(seed, number)
    rogue.channel.send(random.pick(numbers), malformed(random))
  }
}

/** Random bytes, two spliced frames or one mutated frame. */
function malformed(random: FuzzRandom): Bytes {
  const { bytes } = random.pick(samples)
  switch (random.below(4)) {
    case 0:
      return random.bytes(random.below(2_000))
    case 1:
      return splice(bytes, random.pick(samples).bytes, random)
    default:
      return mutateBytes(bytes, random)
  }
}
