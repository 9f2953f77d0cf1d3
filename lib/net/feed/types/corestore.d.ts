declare module 'corestore' {
  import type Hypercore from 'hypercore'
  import type { InnerCore, KeyPair, Manifest } from 'hypercore'

  interface GetOptions {
    readonly key?: Uint8Array
    readonly discoveryKey?: Uint8Array
    readonly manifest?: Manifest
    readonly keyPair?: KeyPair
    readonly allowFork?: boolean
    readonly active?: boolean
  }
  /** What identifies a stored core. */
  interface Auth {
    readonly key: Uint8Array
    readonly discoveryKey: Uint8Array
    readonly manifest: Manifest | null
  }
  interface CoreStorage {
    readonly core: object
    write(): { setAuth(auth: Auth): void; flush(): Promise<unknown> }
    close(): Promise<void>
  }
  export default class Corestore {
    constructor(storage: string | object)
    /** Internal API, like `cores`. Covered by the contract tests. */
    readonly storage: {
      hasCore(discoveryKey: Uint8Array): Promise<boolean>
      getAuth(discoveryKey: Uint8Array): Promise<Auth | null>
      resumeCore(discoveryKey: Uint8Array): Promise<CoreStorage | null>
      deleteCore(record: object): Promise<void>
      readonly deviceFile: { readonly lock: { close(): Promise<void> } | null } | null
      close(): Promise<void>
    }
    /** Cores in memory by discovery key. */
    readonly cores: {
      get(discoveryKey: string): InnerCore | null
      /** Cancels the closing of a core that has been idle. */
      resume(discoveryKey: string): void
      /** Forgets a core without closing it. */
      _gc(core: InnerCore): void
    }
    /** Internal API. Opens and attaches a core that a peer requests. */
    _attachMaybe(muxer: object, discoveryKey: Uint8Array): Promise<void>
    /** Calls `fn` for each core that is loaded, before it is open. */
    watch(fn: (core: InnerCore) => void): void
    /** Discovery keys of all cores stored. */
    list(): AsyncIterable<Uint8Array>
    ready(): Promise<void>
    close(): Promise<void>
    session(options?: { readonly active?: boolean }): Corestore
    get(options: GetOptions): Hypercore
    replicate(stream: unknown): unknown
    staticify(core: Hypercore): Promise<Hypercore>
  }
}
