declare module 'hypercore' {
  interface HypercorePeer {
    readonly remotePublicKey: Uint8Array
    readonly remoteFork: number
    readonly remoteLength: number
    /** Whether the peer has reported its length. */
    readonly remoteSynced: boolean
    /** Number of contiguous blocks from block 0. */
    readonly remoteContiguousLength: number
    /** The members from here on are internal API, covered by the contract tests. */
    readonly remoteBitfield: { get(index: number): boolean }
    /** Number of pending requests to this peer. */
    readonly inflight: number
    /** Set after a block from this peer failed verification or could not be stored. */
    readonly paused: boolean
    readonly protomux: { readonly drained: boolean }
    readonly channel: { close(): void }
    readonly stream: { readonly publicKey: Uint8Array; destroy(error?: unknown): void }
    readonly removed: boolean
    readonly remoteUploading: boolean
    readonly remoteDownloading: boolean
    onrequest(message: BlockMessage): Promise<void>
    oncancel(message: { readonly request: number }): void
    /** Requests a block unless it is already requested. `length` is the local core length. */
    _requestRangeBlock(index: number, length: number): boolean
    /** Requests a block even if it is already requested from another peer. */
    _requestBlock(block: BlockRequest): boolean
    _cancelRequest(request: BlockRequest['inflight'][number]): void
    /** Subscribes to the peer's availability updates around this block. */
    _maybeWant(index: number, handle: { addWant(): void; removeWant(): void }): void
  }
  /** An incoming request. */
  interface BlockMessage {
    readonly id: number
    readonly block: { readonly index: number } | null
  }
  /** An outgoing request, possibly in flight to several peers. */
  interface BlockRequest {
    readonly index: number
    readonly inflight: { readonly peer: HypercorePeer }[]
    hotswap: { readonly ref: { remove(block: BlockRequest): void } } | null
  }
  interface Replicator {
    readonly core: InnerCore
    /** Number of downloading sessions. */
    readonly activeSessions: number
    readonly peers: readonly HypercorePeer[]
    /** Selects requests to duplicate to other peers. */
    hotswaps: {
      readonly eager: readonly BlockRequest[]
      add(block: BlockRequest): void
      remove(block: BlockRequest): void
      pick(peer: HypercorePeer): Iterable<BlockRequest>
    }
    /** Sends the peer any requests that can be scheduled. */
    updatePeer(peer: HypercorePeer): void
    /** Pending block requests. */
    readonly _blocks: { get(index: number): BlockRequest | null }
    /** Called after received data is verified and stored. */
    _ondata(
      peer: HypercorePeer,
      request: unknown,
      data: { readonly block: { readonly index: number; readonly value: Uint8Array } | null }
    ): void
    /** Announces stored or cleared blocks to all peers. */
    onhave(start: number, length: number, isGone?: boolean): void
    /** Batches outgoing messages until `uncork`. */
    cork(): void
    uncork(): void
    readonly destroyed: boolean
    /** Also true after the peer has refused or closed the channel. */
    attached(muxer: object): boolean
    /** Whether a session is active, or was in the last seconds. */
    readonly downloading: boolean
    attachTo(muxer: object): void
    detachFrom(muxer: object): void
    /** Opens a channel unless there is one. */
    _makePeer(muxer: object): void
    /** A channel is open at both ends. */
    _addPeer(peer: HypercorePeer): void
    /** A block is about to be sent. */
    _onupload(index: number, bytes: number, peer: HypercorePeer): void
  }
  interface KeyPair {
    readonly publicKey: Uint8Array
    readonly secretKey: Uint8Array
  }
  interface Manifest {
    readonly version: number
    readonly quorum?: number
    readonly signers: readonly { readonly publicKey: Uint8Array }[]
    readonly prologue?: { readonly hash: Uint8Array; readonly length: number }
  }
  interface Download {
    done(): Promise<boolean>
    destroy(): void
  }
  /** Internal API: the in-memory core shared by its sessions. */
  interface InnerCore {
    /** Null until it is open. */
    readonly header: { readonly manifest: Manifest | null } | null
    readonly replicator: Replicator
    /** Blocks that are stored. */
    readonly bitfield: { get(index: number): boolean }
    /** Applies an upgrade or block proof as if from a peer. Returns false if it adds nothing. */
    verify(proof: object): Promise<boolean>
    readonly discoveryKey: Uint8Array
    readonly opened: boolean
    ready(): Promise<void>
    hasSession(): boolean
    allSessions(): Hypercore[]
    /** If the core has a session, this fails and so does every later attempt to open it. */
    close(): Promise<void>
  }
  export default class Hypercore {
    static key(manifest: Manifest): Uint8Array
    static discoveryKey(key: Uint8Array): Uint8Array
    static createProtocolStream(isInitiatorOrStream: boolean | object): unknown
    static defaultStorage(folder: string, options: { writeBufferSize?: number }): object
    readonly key: Uint8Array
    readonly length: number
    readonly byteLength: number
    readonly fork: number
    readonly writable: boolean
    readonly closing: Promise<void> | null
    readonly peers: readonly HypercorePeer[]
    /** Not covered by semver. */
    readonly core: InnerCore
    /** Not covered by semver: the record that `deleteCore` takes. */
    readonly state: { readonly storage: { readonly core: object } }
    ready(): Promise<void>
    close(): Promise<void>
    has(start: number, end?: number): Promise<boolean>
    get(
      index: number,
      options?: { readonly wait?: boolean; readonly timeout?: number }
    ): Promise<Uint8Array | null>
    append(
      blocks: Uint8Array | readonly Uint8Array[],
      options?: { readonly signature?: Uint8Array }
    ): Promise<{ readonly length: number }>
    truncate(length: number): Promise<void>
    update(options: { readonly wait: boolean; readonly force?: boolean }): Promise<boolean>
    treeHash(length?: number): Promise<Uint8Array>
    download(range: { readonly blocks: readonly number[] }): Download
    replicate(stream: object): unknown
    clear(start: number, end: number): Promise<unknown>
    compact(): Promise<void>
    on(event: 'append', fn: () => void): this
    on(event: 'upload', fn: () => void): this
    on(event: 'peer-add', fn: () => void): this
    on(event: 'close', fn: () => void): this
    on(event: 'download', fn: (index: number, bytes: number, from: HypercorePeer) => void): this
    on(
      event: 'verification-error',
      fn: (
        error: Error,
        request: { readonly block: { readonly index: number } | null } | null,
        data: unknown,
        from: HypercorePeer
      ) => void
    ): this
    on(event: 'conflict', fn: (length: number, fork: number, proof: unknown) => void): this
  }
}
