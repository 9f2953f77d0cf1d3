/**
 * An orderly stop of the node: telling it from the end of one daemon, and announcing it to peers if the
 * daemon could not.
 */
import { join } from 'node:path'
import type { Clock, Log } from '../../core/base/ports.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { hasSelfUpdate } from '../../host/config/app-settings.ts'
import { isLauncherListening } from '../../host/launcher/client.ts'
import { trackAuthority } from '../../net/replica/replication.ts'
import {
  createNodeNetwork,
  openDaemonContext,
  withResources,
  type DaemonContext
} from '../context/context.ts'
import { openSelfUpdateContext } from '../self-update/self-updater.ts'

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

// Announces a shutdown for a daemon that could not, because it was restarting. Peers still hold the
// status of the daemon before it, and would take the server for lost.

const searchMs = 5 * SECOND
/** The first peer may be shutting down too, and would then take the notice with it. */
const morePeersMs = 2 * SECOND
const pollMs = 50

export async function giveShutdownNotice(
  home: string,
  config: NodeConfig,
  log: Log
): Promise<void> {
  if (config.policy.status === 'off') return
  const contexts = [await openDaemonContext(home, config, log)]
  if (hasSelfUpdate(config)) contexts.push(await openSelfUpdateContext(home, config, log))
  await Promise.all(contexts.map(markStatusFinal))
}

/** Gets this node's last status from a peer, and publishes it again as the final one. */
async function markStatusFinal(context: DaemonContext): Promise<void> {
  const { clock, pool, authority, identity } = context
  await withResources(async (own) => {
    own(trackAuthority(pool, authority))
    const options = { running: () => null, retriesPorts: true, servesBytes: false }
    const gossip = own(await createNodeNetwork(context, options))
    await gossip.ready()
    const lastStatus = () => gossip.status.table.reportOf(identity.pair.key)
    await waitUntil(clock, () => lastStatus() !== null, searchMs)
    if (lastStatus() !== null) await waitUntil(clock, () => gossip.hasHeardAllPeers(), morePeersMs)
    const last = lastStatus()
    if (last === null || last.hasStopped === true) return
    gossip.status.report({
      pair: identity.pair,
      read: () => last,
      systemMs: () => clock.systemMs()
    })
    await gossip.status.leave()
  })
}

async function waitUntil(clock: Clock, isDone: () => boolean, limitMs: number): Promise<void> {
  const untilMs = clock.steadyMs() + limitMs
  while (!isDone() && clock.steadyMs() < untilMs) await sleep(clock, pollMs)
}
