/** A peer-to-peer app that shares its swarm with Upswell, on connections that a test controls. */
import { EventEmitter } from 'node:events'
import SecretStream from '@hyperswarm/secret-stream'
import Corestore from 'corestore'
import HyperDHT from 'hyperdht'
import type { Connection } from 'hyperswarm'
import Protomux, { type Encoding, type Message } from 'protomux'
import { alloc, fromText, toText, type Bytes } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { keyPairFromSeed } from '../../../lib/core/trust/keys.ts'
import { realRandom } from '../../../lib/host/system/random.ts'
import { subscribe, type SubscribeOptions, type Subscription } from '../../../lib/index.ts'
import { parsePeer } from '../../../lib/net/gossip/discovery/peer-address.ts'
import type { LoopbackPublisher } from './loopback-publisher.ts'
import { platform } from './subscription-helpers.ts'

type Stream = SecretStream &
  EventEmitter &
  Connection & { rawStream: EventEmitter & { write(data: Bytes): void } }

/** Has Hyperswarm's interface, but finds no peer by itself. */
export class ManualSwarm extends EventEmitter {
  readonly connections = new Set<Connection>()
  readonly keyPair: { publicKey: Bytes; secretKey: Bytes }

  constructor() {
    super()
    const { key, secret } = keyPairFromSeed(realRandom().fill(alloc(32)))
    this.keyPair = { publicKey: key, secretKey: secret }
  }

  add(connection: Connection): void {
    this.connections.add(connection)
    connection.on('close', () => this.connections.delete(connection))
    this.emit('connection', connection)
  }

  join(): object {
    return { refresh: async () => {}, flushed: async () => {}, destroy: async () => {} }
  }
}

interface AppOptions {
  readonly sharesStore: boolean
  /** Another build's function. */
  readonly subscribe?: typeof subscribe
  /** The app's own version of Corestore. */
  readonly Store?: typeof Corestore
  readonly more?: Partial<SubscribeOptions>
}

export class PeerApp {
  readonly swarm = new ManualSwarm()
  readonly store: Corestore
  readonly folder: string
  subscription: Subscription | null = null
  readonly #publisher: LoopbackPublisher
  readonly #options: AppOptions
  #dht: HyperDHT | null = null

  constructor(publisher: LoopbackPublisher, name: string, options: AppOptions) {
    this.folder = publisher.folder(name)
    this.store = new (options.Store ?? Corestore)(`${this.folder}/store`)
    this.#publisher = publisher
    this.#options = options
  }

  async subscribe(): Promise<Subscription> {
    const { sharesStore, subscribe: open = subscribe, more } = this.#options
    this.subscription ??= open({
      network: this.#publisher.join,
      folder: `${this.folder}/upswell`,
      platform,
      swarm: this.swarm,
      ...(sharesStore && { store: this.store }),
      ...more
    })
    await this.subscription.ready()
    return this.subscription
  }

  async unsubscribe(): Promise<void> {
    await this.subscription?.close()
    this.subscription = null
  }

  /** A real connection to a peer that owns its end, as a seeder does. */
  async dialPublisher(): Promise<Connection> {
    const { key, host, port } = parsePeer(this.#publisher.address)
    this.#dht ??= new HyperDHT({ bootstrap: [], host: '127.0.0.1', firewalled: false })
    const stream = this.#dht.connect(key, { relayAddresses: [{ host, port }] }) as unknown as Stream
    stream.on('error', noop)
    if (!(await stream.opened)) throw new Error('no connection to the publisher')
    this.swarm.add(stream)
    return stream
  }

  async close(): Promise<void> {
    await this.unsubscribe()
    for (const connection of this.swarm.connections) connection.destroy()
    await Promise.all([this.store.close(), this.#dht?.destroy({ force: true })])
  }
}

const rawEncoding: Encoding = {
  preencode: (state, value) => void (state.end += value.byteLength),
  encode(state, value) {
    state.buffer!.set(value, state.start)
    state.start += value.byteLength
  },
  decode: (state) => state.buffer!.subarray(state.start, (state.start = state.end))
}

/** One end of a connection, with the app's chat. */
interface End {
  readonly app: PeerApp
  readonly stream: Stream
  readonly sent: string[]
  readonly received: string[]
  chat: Message | null
}

const isIntact = (from: End, to: End): boolean =>
  to.received.every((line, index) => line === from.sent[index])

const close = async ({ stream }: End): Promise<void> => {
  if (!stream.destroyed) await new Promise((resolve) => stream.once('close', resolve).destroy())
}

/** An encrypted connection between two apps. Data is delayed, so that messages cross. */
export class AppConnection {
  readonly ends: readonly [End, End]
  /** Whether the apps replicate their stores with each other. */
  readonly areFriends: boolean
  #isCut = false

  constructor(apps: readonly [PeerApp, PeerApp], areFriends: boolean, delayMs = (): number => 0) {
    const end = (app: PeerApp, isInitiator: boolean): End => {
      const options = { keyPair: app.swarm.keyPair, keepAlive: 0 }
      const stream = new SecretStream(isInitiator, null as unknown as object, options) as Stream
      stream.on('error', noop)
      stream.rawStream.on('error', noop)
      return { app, stream, sent: [], received: [], chat: null }
    }
    const [a, b] = (this.ends = [end(apps[0], true), end(apps[1], false)])
    this.areFriends = areFriends
    forward(a.stream, b.stream, delayMs)
    forward(b.stream, a.stream, delayMs)
  }

  /** The app's own listener runs before Upswell's or after it. */
  async open(isAppFirst = true): Promise<this> {
    const openEnd = async (end: End): Promise<void> => {
      const { app, stream } = end
      await stream.opened
      if (!isAppFirst) app.swarm.add(stream)
      if (this.areFriends) app.store.replicate(stream)
      const channel = Protomux.from(stream).createChannel({ protocol: 'chat', id: alloc(1) })!
      const onmessage = (bytes: Bytes): void => void end.received.push(toText(bytes))
      end.chat = channel.addMessage({ encoding: rawEncoding, onmessage })
      channel.open()
      if (isAppFirst) app.swarm.add(stream)
    }
    await Promise.all(this.ends.map(openEnd))
    return this
  }

  /** Each end sends a line. */
  chat(): void {
    for (const { chat, sent } of this.ends) {
      sent.push(`line ${sent.length} ${'é'.repeat(sent.length * 50)}`)
      chat!.send(fromText(sent.at(-1)!))
    }
  }

  get hasDeliveredAll(): boolean {
    const [a, b] = this.ends
    return a.sent.length <= b.received.length && b.sent.length <= a.received.length
  }

  /** Null if the connection is as the apps have left it, and has delivered only what they sent. */
  get damage(): string | null {
    const [a, b] = this.ends
    if (!isIntact(a, b) || !isIntact(b, a)) return "the app's messages have changed"
    const hasEnded = this.ends.some(
      ({ stream }) => stream.destroyed || Reflect.get(stream, 'ending')
    )
    return hasEnded && !this.#isCut ? "the app's connection has ended" : null
  }

  async cut(): Promise<void> {
    this.#isCut = true
    await Promise.all(this.ends.map(close))
  }
}

function forward(from: Stream, to: Stream, delayMs: () => number): void {
  const queue: Bytes[] = []
  const deliver = (): void => {
    for (const data of queue.splice(0)) to.rawStream.write(data)
  }
  from.rawStream.on('data', (data: Bytes) => {
    if (queue.push(data) === 1) setTimeout(deliver, delayMs())
  })
}
