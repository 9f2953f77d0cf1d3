declare module 'hyperswarm' {
  /** A Noise stream, both ends authenticated. */
  export interface Connection {
    readonly isInitiator: boolean
    readonly remotePublicKey: Uint8Array
    readonly publicKey: Uint8Array
    /** 64 bytes, equal on both ends, set once open. */
    readonly handshakeHash: Uint8Array
    readonly rawStream?: {
      readonly remoteHost: string | null
      readonly remotePort: number | null
    } | null
    readonly destroyed: boolean
    on(event: 'close' | 'data', fn: () => void): void
    on(event: 'error', fn: (error: Error) => void): void
    off(event: 'close' | 'error', fn: (error: Error) => void): void
    readonly rawBytesRead: number
    sendKeepAlive(): void
    end(): void
    destroy(error?: Error): void
  }
  export interface Discovery {
    refresh(): Promise<unknown>
    /** Resolves once the current lookup has ended. */
    flushed(): Promise<unknown>
    destroy(): Promise<void>
  }
  export interface SwarmKeyPair {
    readonly publicKey: Uint8Array
    readonly secretKey: Uint8Array
  }
  export interface PeerInfo {
    readonly publicKey: Uint8Array
    /** Whether the retry timer holds it. */
    waiting: boolean
    readonly banned: boolean
    /** Whether it was passed to `joinPeer`. */
    readonly explicit: boolean
    /** The joined topics on which a lookup has returned it. */
    readonly topics: readonly Uint8Array[]
  }
  export default class Hyperswarm {
    constructor(options: {
      readonly dht: object
      readonly keyPair: SwarmKeyPair
      readonly maxPeers: number
      readonly maxClientConnections: number
      readonly backoffs: readonly number[]
      /** Returns the relays to choose from for a connection. */
      readonly relayThrough?: () => readonly Uint8Array[]
    })
    readonly keyPair: SwarmKeyPair
    readonly connections: Iterable<Connection>
    /** The peers passed to `joinPeer`. */
    readonly explicitPeers?: Iterable<PeerInfo>
    /** The number of dials under way. */
    readonly connecting: number
    readonly destroyed: boolean
    readonly suspended: boolean
    readonly maxPeers: number
    /** By hex key, the peers that are connected, being dialled, waiting for a dial or banned. */
    readonly peers: ReadonlyMap<string, PeerInfo>
    readonly dht: {
      lookup(topic: Uint8Array): AsyncIterable<{
        readonly peers: readonly { readonly publicKey: Uint8Array }[]
      }> & { destroy(): void }
    }
    /** `add` returns false once it has given up on the peer. */
    protected readonly _timer: { add(peer: PeerInfo): boolean }
    /** Makes every outbound connection. */
    protected _connect(peer: PeerInfo, isQueued: boolean): void
    /** Receives every result of a lookup, also of a peer that is connected. */
    protected _handlePeer(peer: { readonly publicKey: Uint8Array }, topic: Uint8Array): void
    protected _flushMaybe(peer: PeerInfo): void
    protected _shouldRequeue(peer: PeerInfo): boolean
    protected _maybeDeletePeer(peer: PeerInfo): void
    on(event: 'connection', fn: (connection: Connection) => void): void
    on(event: 'update' | 'ban', fn: () => void): void
    off(event: 'connection', fn: (connection: Connection) => void): void
    off(event: 'update' | 'ban', fn: () => void): void
    join(
      topic: Uint8Array,
      options: { readonly server: boolean; readonly client: boolean }
    ): Discovery
    listen(): Promise<unknown>
    flush(): Promise<unknown>
    joinPeer(key: Uint8Array): void
    leavePeer(key: Uint8Array): void
    /** Closes connections and stops all network activity until `resume`. */
    suspend(): Promise<void>
    resume(): Promise<void>
    destroy(options?: { readonly force?: boolean }): Promise<void>
  }
}
