/** Tells an orderly stop of the node from the end of one daemon. */
import { join } from 'node:path'
import { sleep } from '../../core/base/sleep.ts'
import { isLauncherListening } from '../../host/launcher/launcher-client.ts'
import type { DaemonContext } from '../context/context.ts'

/** A launcher that stops ends the connection, closes its socket, and then sends the signal. */
const signalWaitMs = 1_000

/**
 * A reload sends the signal too, but keeps the socket. A launcher that dies sends no signal. The
 * socket is tried after the signal, because the end of the connection can wake the daemon while the
 * socket is still open.
 */
export async function detectShutdown(
  { clock, home }: Pick<DaemonContext, 'clock' | 'home'>,
  signal: AbortSignal
): Promise<boolean> {
  await sleep(clock, signalWaitMs, signal)
  return signal.aborted && !(await isLauncherListening(join(home, 'run')))
}
