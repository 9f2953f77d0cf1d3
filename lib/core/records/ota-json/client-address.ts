import type { OtaJson } from './types.ts'

const loopback = /^(?:localhost|127(?:\.\d+){3}|::1|\[::1\])$/i

/** The warning for a listen entry behind the byte proxy; null if remote clients are not hidden. */
export function clientAddressWarning(listen: {
  readonly name: string
  readonly host: string
  readonly proxyProtocol?: string | undefined
}): string | null {
  if (listen.proxyProtocol !== undefined || loopback.test(listen.host)) return null
  return (
    `with proxy "bytes" the app sees every client of "${listen.name}" as 127.0.0.1, which ` +
    'defeats address checks such as Redis protected mode: require a password, listen on ' +
    'loopback, or set "proxyProtocol" on the listen entry if the app supports it'
  )
}

export function clientAddressWarnings({ handover, listen }: OtaJson): readonly string[] {
  return handover.proxy === 'bytes' ? listen.flatMap((one) => clientAddressWarning(one) ?? []) : []
}
