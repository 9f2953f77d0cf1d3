/**
 * A daemon must journal every step, so it cannot work in a home that it cannot write to. It then
 * leaves the app to the launcher, and stays in the network only to report the fault.
 */
import { join } from 'node:path'
import { orNull } from '../../core/base/errors.ts'
import { VERSION } from '../../core/base/package-version.ts'
import type { Log } from '../../core/base/ports.ts'
import { sleep } from '../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { Pointer } from '../../core/records/current-pointer.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { requestFallback } from '../../host/launcher/client.ts'
import { readPointer } from '../../host/launcher/self-update/home-files.ts'
import { trackAuthority } from '../../net/replica/replication.ts'
import { statusReason } from '../../core/records/status-reason.ts'
import {
  createNodeNetwork,
  openDaemonContext,
  withResources,
  type DaemonContext
} from '../context/context.ts'
import { detectShutdown } from './shutdown.ts'
import { findWriteFault, type WriteFault } from '../status/disk-check.ts'
import { publicName } from '../status/publish-status.ts'

const pollMs = 2 * SECOND
/** The start may have failed for another reason too, so it is repeated at least this often. */
const waitMaxMs = 5 * MINUTE

/** Opening a home can need a write too. Resolves to null when the daemon should be started again. */
export async function openOrWaitForDisk(
  home: string,
  config: NodeConfig,
  log: Log,
  signal: AbortSignal
): Promise<DaemonContext | null> {
  try {
    return await openDaemonContext(home, config, log)
  } catch (error) {
    const hasWaited = await orNull(async () => {
      const context = await openDaemonContext(home, config, log, { repairsStatements: false })
      return await waitForDisk(context, signal)
    })
    if (hasWaited === true) return null
    throw error
  }
}

/**
 * Call it after a failed start. Resolves to true when the daemon should be started again, and at
 * once to false if the disk is not at fault or there is no app to keep running.
 */
export async function waitForDisk(context: DaemonContext, signal: AbortSignal): Promise<boolean> {
  const { clock, log, home, config, identity, pool, authority } = context
  const pointer = readPointer(home)
  const fault = await findWriteFault(context)
  if (pointer === null || fault === null || !(await requestFallback(join(home, 'run'))))
    return false
  log('home-not-writable', { text: `${fault.message}; no release is installed until that ends` })
  await withResources(async (own) => {
    own(trackAuthority(pool, authority))
    const options = { running: () => null, retriesPorts: true, servesBytes: false }
    const gossip = own(await createNodeNetwork(context, options))
    await gossip.ready()
    if (config.policy.status !== 'off') {
      const read = () => describeNode(context, pointer, fault)
      gossip.names.report({ pair: identity.pair, read, systemMs: () => clock.systemMs() })
    }
    const [untilMs, launcher] = [clock.steadyMs() + waitMaxMs, process.ppid]
    const isWaiting = () =>
      !signal.aborted && clock.steadyMs() < untilMs && process.ppid === launcher
    do await sleep(clock, pollMs, signal)
    while (isWaiting() && (await findWriteFault(context)) !== null)
    if (signal.aborted && (await detectShutdown(context, signal))) await gossip.status.leave()
  })
  return true
}

function describeNode(
  { config, identity }: DaemonContext,
  { release }: Pointer,
  { code, freeBytes }: WriteFault
): StatusReport {
  return {
    name: publicName(config, identity.membership !== null) ?? '',
    labels: [],
    kind: 'daemon',
    version: VERSION,
    channel: config.channel,
    running: fromZ32(release),
    target: null,
    state: 'waiting',
    reason: statusReason(code, 'the daemon waits for its disk, and does not check the app'),
    rollout: null,
    rates: null,
    faults: { disk: { code, freeBytes } }
  }
}
