declare module 'hyperdht' {
  import type { Connection, SwarmKeyPair } from 'hyperswarm'
  export interface DhtAddress {
    readonly host: string
    readonly port: number
  }
  export interface DhtOptions {
    readonly bootstrap?: readonly DhtAddress[]
    readonly host?: string
    readonly port?: number
    readonly anyPort?: boolean
    readonly ephemeral?: boolean
    readonly firewalled?: boolean
    readonly connectionKeepAlive?: number
  }
  export interface ConnectOptions {
    readonly relayAddresses?: readonly DhtAddress[] | null
    readonly relayKeepAlive?: number
  }
  export interface QueryOptions {
    /** The nodes to ask first, closest first. */
    readonly nodes?: readonly DhtAddress[] | null
    /** The same, as hyperswarm passes it. */
    readonly closestNodes?: readonly DhtAddress[] | null
    readonly onlyClosestNodes?: boolean
  }
  export interface DialledStream {
    readonly rawBytesRead: number
    once(event: 'open' | 'close', listener: () => void): void
    once(event: 'error', listener: (error: { readonly code?: unknown }) => void): void
  }
  export interface DhtReply {
    /** The address at which the other node saw this one. */
    readonly to: DhtAddress
  }
  export interface DhtRequest {
    /** The address that the sender dialled. */
    readonly to: DhtAddress
    readonly target: Uint8Array | null
    readonly command: number
    reply(value: Uint8Array, options: { readonly token: false; readonly closerNodes: false }): void
  }
  export default class HyperDHT {
    constructor(options?: DhtOptions)
    /** Public address as other nodes report it; null while unknown. */
    readonly host: string | null
    readonly port: number
    /** Whether other nodes see this one at different ports. */
    readonly randomized: boolean
    /** The socket library. `lookup` uses the system resolver. */
    readonly udx: {
      lookup(host: string, options: { readonly family: 4 }): Promise<{ readonly host: string }>
    }
    readonly destroyed: boolean
    /** An ephemeral node makes queries, but stores nothing and has no id. */
    readonly ephemeral: boolean
    get id(): Uint8Array | null
    protected readonly listening: Iterable<{
      readonly relayAddresses: readonly DhtAddress[]
      /** The hash of its key. */
      readonly target: Uint8Array | null
      /** `_refreshing` is set while it announces out of turn, such as after losing a relay. */
      readonly _announcer: { readonly _refreshing: boolean } | null
      refresh(): void
    }>
    protected readonly bootstrapNodes: DhtAddress[]
    protected readonly io: {
      /** The last attempt to bind, which every later operation awaits. */
      _binding: Promise<void> | null
      /** Calls `_drain`, which moves the congestion window on and renews the secrets of tokens. */
      _drainInterval: NodeJS.Timeout | null
      _drain(): void
      readonly _secrets: unknown
      readonly _pending: readonly unknown[]
      readonly congestion: { readonly _total: number; send(): void }
      token(address: DhtAddress, secret: number): Uint8Array
      readonly networkInterfaces: { destroy(): Promise<unknown> }
      table: { readonly id: Uint8Array; closest(target: Uint8Array): unknown }
    }
    /** Routes by key hash. Only those of local servers have a handler. */
    protected readonly _router: {
      get(target: Uint8Array): { readonly onpeerhandshake?: unknown } | null
      set(target: Uint8Array, route: object): void
    }
    /** Limits on punching through a symmetric NAT: how many at once, and the pause in ms. */
    protected _randomPunchLimit: number
    protected _randomPunchInterval: number
    protected _pingSome(): void
    protected _onwakeup(): void
    protected _natAdd(host: string, port: number): void
    protected _updateNetworkState(onlyFirewall?: boolean): Promise<boolean>
    protected _onrequest(request: DhtRequest, isExternal: boolean): void
    /** Handles a request that is not dht-rpc's own. Returns false for an unknown command. */
    protected onrequest(request: DhtRequest): boolean
    /** Sends one request, with retries. Rejects if nothing answers. */
    request(
      request: { readonly command: number; readonly target: Uint8Array },
      to: DhtAddress
    ): Promise<{ readonly error: number; readonly value: Uint8Array | null }>
    readonly bootstrapped: boolean
    /** False after a run of requests without any answer. */
    readonly online: boolean
    /** The nodes in the routing table. */
    toArray(options: { readonly limit: number }): DhtAddress[]
    fullyBootstrapped(): Promise<void>
    createRawStream(options: object): object
    /** `firewall` returns true to refuse a connection. */
    createServer(
      options: { readonly firewall: () => boolean; readonly relayKeepAlive?: number },
      onConnection: (connection: Connection) => void
    ): { listen(keyPair: SwarmKeyPair): Promise<unknown> }
    bind(): Promise<void>
    suspend(): Promise<void>
    resume(): Promise<void>
    localAddress(): DhtAddress | null
    /** Selects the local addresses that handshakes offer to peers behind the same NAT. */
    validateLocalAddresses(addresses: readonly DhtAddress[]): Promise<DhtAddress[]>
    connect(key: Uint8Array, options?: ConnectOptions): DialledStream
    ping(to: DhtAddress, options?: object): Promise<DhtReply>
    /** Queries the DHT to update the routing table. */
    refresh(): void
    findPeer(target: Uint8Array, options?: QueryOptions): unknown
    /** Yields the peers announced on a topic, one result per DHT node. */
    lookup(
      topic: Uint8Array
    ): AsyncIterable<{ readonly peers: readonly { readonly publicKey: Uint8Array }[] }>
    /** Announces a key on a topic. Reachability is not verified. */
    announce(
      topic: Uint8Array,
      keyPair: { readonly publicKey: Uint8Array; readonly secretKey: Uint8Array },
      relays?: readonly DhtAddress[],
      options?: QueryOptions
    ): { finished(): Promise<void> }
    destroy(options?: { readonly force?: boolean }): Promise<void>
  }
}
