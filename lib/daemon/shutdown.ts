/** Tells an orderly stop of the node from the end of one daemon. */
import { join } from 'node:path'
import { sleep } from '../core/base/sleep.ts'
import { isLauncherListening } from '../host/launcher/launcher-client.ts'
import type { DaemonContext } from './context.ts'

/** A launcher that stops closes its socket, and sends the signal a moment later. */
const signalWaitMs = 1_000

/** A reload sends the signal too, but keeps the socket. A launcher that dies sends no signal. */
export async function detectShutdown(
  { clock, home }: Pick<DaemonContext, 'clock' | 'home'>,
  signal: AbortSignal
): Promise<boolean> {
  if (await isLauncherListening(join(home, 'run'))) return false
  await sleep(clock, signalWaitMs, signal)
  return signal.aborted
}
