import { createSocket, type Socket } from 'node:dgram'
import ipaddr from 'ipaddr.js'
import { backoffMs } from '../../../core/base/backoff.ts'
import { concat, copy, type Bytes } from '../../../core/base/bytes.ts'
import { errorMessage } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { GossipContext } from '../context.ts'
import { TimerGroup } from '../timer-group.ts'
import { localSubnets } from './local-addresses.ts'
import { isLoopback } from '../../../core/base/loopback.ts'
import type { HostPort, StaticPeer } from './peer-address.ts'
import { discoveryTopic } from './topic-shards.ts'

/** A node without a fixed port takes the first of these that is free. */
const defaultPorts = [49_737, 49_738, 49_739, 49_740, 49_741]
const portsMax = 16
/** Known addresses get this long to connect first. */
const firstDelayMs = SECOND
const listenMs = 2 * SECOND
const searchBackoff = { leastMs: 2 * listenMs, mostMs: MINUTE }
const answersMax = 16

/** A dht-rpc request with a target, an empty id and address, and the command 4096. */
const requestHead = Uint8Array.of(0x03, 0x08, 0, 0, 0, 0, 0, 0, 0, 0, 0xfd, 0x00, 0x10)
/** A dht-rpc response that has only a value: type, flags, id, address, length and the key. */
const answer = { type: 0x13, flags: 0x10, bytes: 43, keyAt: 11 }

export interface LanSearchOptions {
  /** The address that this node is bound to, or null for all. */
  readonly host: string | null
  /** Whether to search subnets in which no peer is known. */
  readonly searchesAll: boolean
  /** The configured and remembered addresses of peers. */
  readonly known: () => readonly HostPort[]
  readonly needsPeers: () => boolean
  readonly found: (peer: StaticPeer) => void
}

type Context = Pick<GossipContext, 'clock' | 'log' | 'network'>

/**
 * Finds nodes on the local network while no known peer answers. It broadcasts the request for a
 * swarm key, which every node without a DHT already answers on its own port.
 */
export class LanSearch {
  readonly #context: Context
  readonly #options: LanSearchOptions
  readonly #timers: TimerGroup
  #socket: Socket | null = null
  #isRunning = false

  constructor(context: Context, options: LanSearchOptions) {
    this.#context = context
    this.#options = options
    this.#timers = new TimerGroup(context.clock)
  }

  start(): void {
    this.#isRunning = true
    this.peerLeft()
  }

  peerLeft(): void {
    if (this.#isRunning) this.#schedule(0)
  }

  close(): void {
    this.#isRunning = false
    this.#timers.close()
    this.#stopListening()
  }

  #schedule(searches: number): void {
    const delayMs = searches === 0 ? firstDelayMs : backoffMs(searches, searchBackoff)
    this.#timers.once('search', delayMs, () => {
      if (!this.#options.needsPeers()) return
      this.#schedule(searches + 1)
      try {
        this.#broadcast()
      } catch (error) {
        // Some sandboxes forbid listing the interfaces.
        this.#context.log('gossip-swarm', { what: 'lan', error: errorMessage(error) })
      }
    })
  }

  #broadcast(): void {
    const { host, searchesAll, known, found } = this.#options
    const targets = broadcastTargets(localSubnets(host), known(), searchesAll)
    if (targets.length === 0) return
    this.#stopListening()
    const socket = (this.#socket = createSocket('udp4').on('error', noop))
    let answers = 0
    socket.on('message', (bytes, { address, port }) => {
      const key = keyInAnswer(bytes)
      if (key !== null && ++answers <= answersMax) found({ host: address, port, key })
    })
    const request = keyRequest(this.#context.network)
    socket.bind(0, () => {
      socket.setBroadcast(true)
      for (const target of targets) socket.send(request, target.port, target.host, noop)
    })
    this.#timers.once('listen', listenMs, () => this.#stopListening())
  }

  #stopListening(): void {
    this.#timers.cancel('listen')
    this.#socket?.close()
    this.#socket = null
  }
}

export function keyRequest(network: Bytes): Bytes {
  return concat([requestHead, discoveryTopic(network)])
}

/** Null for anything else, such as the refusal by a node of another network. */
export function keyInAnswer(bytes: Bytes): Bytes | null {
  const isAnswer =
    bytes.length === answer.bytes && bytes[0] === answer.type && bytes[1] === answer.flags
  return isAnswer ? copy(bytes.subarray(answer.keyAt)) : null
}

/**
 * Where to broadcast, given this machine's addresses in CIDR notation. A subnet is searched only if
 * a known peer is in it, so that a laptop is silent on other networks. A host name could be in any
 * private subnet.
 */
export function broadcastTargets(
  subnets: readonly string[],
  known: readonly HostPort[],
  searchesAll: boolean
): readonly HostPort[] {
  const remote = known.filter(({ host }) => !isLoopback(host))
  const addresses = remote.flatMap(({ host }) =>
    ipaddr.IPv4.isValid(host) ? [ipaddr.IPv4.parse(host)] : []
  )
  const includesPrivate = searchesAll || addresses.length < remote.length
  const ports = [...new Set([...defaultPorts, ...remote.map(({ port }) => port)])].slice(
    0,
    portsMax
  )
  return subnets.flatMap((cidr) => {
    const [own, bits] = ipaddr.IPv4.parseCIDR(cidr)
    const hasPeer = addresses.some((address) => address.match(own, bits))
    const isSearched = hasPeer || (includesPrivate && own.range() === 'private')
    // Smaller subnets have no broadcast address.
    if (!isSearched || bits > 30) return []
    const host = ipaddr.IPv4.broadcastAddressFromCIDR(cidr).toString()
    return ports.map((port) => ({ host, port }))
  })
}
