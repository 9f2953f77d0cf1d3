/** Connects to a host that may have several addresses, as RFC 8305 describes. */
import dns, { type LookupAddress } from 'node:dns'
import { connect, type Socket } from 'node:net'
import { noop } from '../../core/base/noop.ts'

/** The time after which the next address is tried, too. */
const attemptDelayMs = 250

/** Resolves the name anew, and returns the first connection to any of its addresses. */
export async function connectHost(
  host: string,
  port: number,
  signal: AbortSignal
): Promise<Socket> {
  const addresses = alternateFamilies(await resolve(host, signal))
  return await connectFirst(addresses, (address) => connect({ host: address, port }), signal)
}

/**
 * Starts one attempt after another, and lets the earlier ones go on. Node's `autoSelectFamily`
 * cancels each attempt when it starts the next, and so never connects over a slow link.
 */
export function connectFirst(
  addresses: readonly string[],
  open: (address: string) => Socket,
  signal: AbortSignal
): Promise<Socket> {
  return new Promise((resolveWith, reject) => {
    signal.throwIfAborted()
    const [waiting, pending] = [[...addresses], new Set<Socket>()]
    const errors: NodeJS.ErrnoException[] = []
    let timer: NodeJS.Timeout | undefined
    const finish = (outcome: Socket | Error): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', onAbort)
      waiting.length = 0
      for (const socket of pending) if (socket !== outcome) socket.destroy()
      pending.clear()
      if (outcome instanceof Error) reject(outcome)
      else resolveWith(outcome)
    }
    const onAbort = (): void => finish(abortError())
    const startNext = (): void => {
      clearTimeout(timer)
      const address = waiting.shift()
      if (address === undefined) return pending.size === 0 ? finish(mostTelling(errors)) : undefined
      const socket = open(address).on('error', noop)
      const onError = (error: Error): void => {
        errors.push(error)
        if (pending.delete(socket)) startNext()
      }
      pending.add(socket)
      socket.once('error', onError).once('connect', () => finish(socket.off('error', onError)))
      timer = setTimeout(startNext, attemptDelayMs)
    }
    signal.addEventListener('abort', onAbort)
    startNext()
  })
}

/** A lookup cannot be cancelled, so after an abort its result is dropped. */
function resolve(host: string, signal: AbortSignal): Promise<readonly LookupAddress[]> {
  return new Promise((resolveWith, reject) => {
    signal.throwIfAborted()
    const onAbort = (): void => reject(abortError())
    signal.addEventListener('abort', onAbort)
    const hints = process.platform === 'win32' ? 0 : dns.ADDRCONFIG
    dns.lookup(host, { all: true, hints }, (error, addresses) => {
      signal.removeEventListener('abort', onAbort)
      if (error === null) resolveWith(addresses)
      else reject(error)
    })
  })
}

/** Keeps the resolver's order within each family, so that a broken family costs only one delay. */
export function alternateFamilies(found: readonly LookupAddress[]): readonly string[] {
  const first = found.filter(({ family }) => family === found[0]?.family)
  const other = found.filter((entry) => !first.includes(entry))
  const ordered = found.flatMap((_, index) => [first[index], other[index]])
  return [...new Set(ordered.flatMap((entry) => entry?.address ?? []))]
}

/** That this machine lacks a family says less than what another address answered. */
function mostTelling(errors: readonly NodeJS.ErrnoException[]): Error {
  const lacksFamily = ['ENETUNREACH', 'EADDRNOTAVAIL', 'EAFNOSUPPORT']
  const telling = errors.find(({ code = '' }) => !lacksFamily.includes(code))
  return telling ?? errors[0] ?? new Error('the host name has no address')
}

function abortError(): Error {
  return Object.assign(new Error('no answer'), { code: 'ABORT_ERR' })
}
