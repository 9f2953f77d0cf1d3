/** TLS for outgoing connections, with the machine's own certificate authorities. */
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { isIP, type Socket } from 'node:net'
import tls, { type SecureContext } from 'node:tls'
import { noop } from '../../core/base/noop.ts'
import {
  authorityFiles,
  systemAuthorityFiles,
  type Environment
} from '../../core/base/proxy-settings.ts'

/** Parsing the certificates takes much longer than reading them. */
let cached: { readonly pem: string; readonly context: SecureContext } | null = null

/** Runs the handshake, and verifies that the certificate is for `host`. Closes `socket` on failure. */
export async function startTls(
  socket: Socket,
  host: string,
  { env, signal }: { readonly env: Environment; readonly signal: AbortSignal }
): Promise<Socket> {
  const secureContext = await trustedAuthorities(env)
  if (socket.destroyed) throw new Error('the connection was closed')
  const servername = isIP(host) === 0 ? host : ''
  const secure = tls.connect({ socket, host, servername, secureContext }).on('error', noop)
  try {
    await once(secure, 'secureConnect', { signal })
    return secure
  } catch (error) {
    secure.destroy()
    socket.destroy()
    throw error
  }
}

/** Reads the files each time, so that a new authority needs no restart. Missing files are skipped. */
async function trustedAuthorities(env: Environment): Promise<SecureContext> {
  const files = new Set([
    ...authorityFiles(env),
    ...authorityFiles(process.env),
    ...systemAuthorityFiles
  ])
  const texts = await Promise.all([...files].map((file) => readFile(file, 'utf8').catch(() => '')))
  const pem = texts.join('\n')
  if (cached?.pem !== pem) {
    const ca = [...nodeAuthorities(), ...texts.filter((text) => text !== '')]
    cached = { pem, context: tls.createSecureContext({ ca }) }
  }
  return cached.context
}

/** This includes what `--use-system-ca` adds. */
function nodeAuthorities(): readonly string[] {
  return [...new Set([...tls.rootCertificates, ...tls.getCACertificates()])]
}
