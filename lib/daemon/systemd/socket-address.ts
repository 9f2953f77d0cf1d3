import { lookup } from 'node:dns/promises'
import { OtaError } from '../../core/base/errors.ts'
import { splitAddress } from '../../host/launcher/sockets/listening.ts'

type Resolver = (host: string) => Promise<{ readonly address: string }>

/** Resolves the host of `HOST:PORT`, because `ListenStream=` accepts only IP addresses. */
export async function numericAddress(text: string, resolve: Resolver = lookup): Promise<string> {
  const { host, port } = splitAddress(text)
  if (host === '') return text
  try {
    const { address } = await resolve(host)
    return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
  } catch (cause) {
    throw new OtaError('USAGE', `cannot resolve "${host}" for a socket unit`, {
      hint: 'use an IP address in [app] listen',
      cause
    })
  }
}
