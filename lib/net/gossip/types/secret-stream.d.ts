declare module '@hyperswarm/secret-stream' {
  /** Noise XX over any duplex, both ends authenticated by their static keys. */
  export default class SecretStream {
    constructor(
      isInitiator: boolean,
      raw: object,
      options: {
        readonly keyPair: { readonly publicKey: Uint8Array; readonly secretKey: Uint8Array }
        /** Milliseconds of silence after which an empty message is sent. */
        readonly keepAlive: number
      }
    )
    /** Resolves to whether the handshake succeeded. */
    readonly opened: Promise<boolean>
    readonly isInitiator: boolean
    readonly handshakeHash: Uint8Array
    /** The local public key. */
    readonly publicKey: Uint8Array
    /** Set once open. */
    readonly remotePublicKey: Uint8Array
    readonly rawBytesRead: number
    readonly rawBytesWritten: number
    readonly destroyed: boolean
    /** Destroys the stream after `ms` without incoming data. */
    setTimeout(ms: number): void
    sendKeepAlive(): void
    /** Receives every chunk from the socket. */
    protected _onrawdata(data: Uint8Array): void
    end(): void
    on(event: 'close' | 'data', fn: () => void): void
    on(event: 'error', fn: (error: Error) => void): void
    off(event: 'close' | 'error', fn: (error: Error) => void): void
    destroy(): void
  }
}
