declare module 'blind-relay' {
  class Server {
    constructor(options: { readonly createStream: (options: object) => object })
    accept(
      stream: object,
      options: { readonly id: Uint8Array }
    ): { on(event: 'error', fn: () => void): void }
  }
  const relay: { readonly Server: typeof Server }
  export default relay
}
