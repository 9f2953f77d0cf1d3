declare module 'protomux' {
  export interface State {
    start: number
    end: number
    buffer: Uint8Array | null
  }
  export interface Encoding {
    preencode(state: State, value: Uint8Array): void
    encode(state: State, value: Uint8Array): void
    decode(state: State): Uint8Array
  }
  export interface Message {
    /** Returns false above the high-water mark. Wait for `ondrain` before sending more. */
    send(value: Uint8Array): boolean
  }
  export interface MuxChannel {
    readonly closed: boolean
    readonly drained: boolean
    addMessage(options: {
      /** By default, bytes pass through. */
      readonly encoding?: Encoding
      readonly onmessage: (value: Uint8Array) => void
    }): Message
    open(handshake?: Uint8Array): void
    close(): void
  }
  /** Without an id, `pair` handles the ids that have no handler of their own. */
  interface ChannelName {
    readonly protocol: string
    readonly id?: Uint8Array
  }
  export default class Protomux {
    static from(stream: object): Protomux
    /** Number of unpaired remote channels. Internal API, covered by a contract test. */
    readonly _remoteBacklog: number
    /** Calls `notify` when the peer opens a channel, which stays unpaired until that resolves. */
    pair(name: ChannelName, notify: () => Promise<void> | void): void
    unpair(name: ChannelName): void
    /** Whether this end has opened such a channel and not closed it. */
    opened(name: ChannelName): boolean
    /** Until `uncork`, messages are collected and then written as one. */
    cork(): void
    uncork(): void
    createChannel(options: {
      readonly protocol: string
      readonly id: Uint8Array
      readonly handshake?: Encoding
      readonly onopen?: (handshake: Uint8Array) => void
      readonly onclose?: () => void
      readonly ondrain?: () => void
    }): MuxChannel | null
  }
}
