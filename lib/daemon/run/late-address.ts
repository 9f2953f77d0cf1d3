import { createSocket } from 'node:dgram'
import { isIP } from 'node:net'
import type { Clock, Log } from '../../core/base/ports.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { errnoOf } from '../../host/system/system-errors.ts'

/** Waits until the machine has the address `host`, which a VPN may assign long after the boot. */
export async function waitForAddress(
  { clock, log }: { readonly clock: Clock; readonly log: Log },
  host: string | null,
  signal: AbortSignal
): Promise<void> {
  if (host === null || !(await isUnassigned(host))) return
  log('address-not-found', { text: `waiting for this machine to get the address ${host}` })
  while (!signal.aborted && (await isUnassigned(host))) await sleep(clock, SECOND, signal)
}

/** Any other error is left for the swarm to report. */
async function isUnassigned(host: string): Promise<boolean> {
  if (isIP(host) === 0) return false
  const socket = createSocket(isIP(host) === 4 ? 'udp4' : 'udp6')
  const error = await new Promise<unknown>((resolve) => {
    socket.once('error', resolve).bind(0, host, () => resolve(null))
  })
  socket.close()
  return errnoOf(error) === 'EADDRNOTAVAIL'
}
