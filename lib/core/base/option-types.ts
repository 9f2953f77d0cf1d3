/** Types of options that several public interfaces share. */

/** The runtime's `AbortSignal`. A project for Bare has neither the DOM's types nor Node's. */
// oxlint-disable-next-line no-restricted-globals -- only its type is read
export type RuntimeAbortSignal = typeof globalThis extends { AbortSignal: { prototype: infer S } }
  ? S
  : { readonly aborted: boolean }

/** DHT nodes, as `HOST:PORT` or objects. An empty list means no DHT. */
export type BootstrapNodes = readonly (string | { readonly host: string; readonly port: number })[]
