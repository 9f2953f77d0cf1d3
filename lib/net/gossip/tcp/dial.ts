/** Opens the TCP connection to a peer. Loaded on the first dial. */
import type { Socket } from 'node:net'
import { OtaError } from '../../../core/base/errors.ts'
import { isLoopback } from '../../../core/base/loopback.ts'
import {
  ignoredProxyNote,
  proxyFor,
  withoutBrackets,
  type Environment
} from '../../../core/base/proxy-settings.ts'
import { describeFailure, dial } from '../../dial/dial.ts'
import { formatHostPort, type HostPort } from '../discovery/peer-address.ts'

interface DialOptions {
  /** The proxy settings and certificate authorities. */
  readonly env: Environment
  /** Whether only this machine may be dialled. */
  readonly isLoopbackOnly: boolean
  /** Gives up the attempt. */
  readonly signal: AbortSignal
}

/** Throws an `OtaError` whose message gives the cause. */
export async function dialTcp(target: HostPort, options: DialOptions): Promise<Socket> {
  const { env, isLoopbackOnly, signal } = options
  const address = `https://${formatHostPort(target)}`
  if (!URL.canParse(address)) throw new OtaError('NO_PEERS', 'the host is not a valid address')
  const url = new URL(address)
  const proxy = proxyFor(url, env)
  if (isLoopbackOnly && !isLoopback(withoutBrackets((proxy ?? url).hostname))) {
    const what = proxy === null ? 'it' : `the proxy ${proxy.host}`
    throw new OtaError(
      'NO_PEERS',
      `the host setting allows only loopback, and ${what} is elsewhere`
    )
  }
  try {
    return await dial(url, { proxy, env, signal })
  } catch (cause) {
    const reason = describeFailure(cause) + ignoredProxyNote(url, env)
    const text = proxy === null ? reason : `the proxy ${proxy.host}: ${reason}`
    throw new OtaError('NO_PEERS', text, { cause })
  }
}
