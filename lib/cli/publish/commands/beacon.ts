/** A beacon is a periodic signed summary, from which a node can tell that it is missing an update. */
import { OtaError } from '../../../core/base/errors.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { maxClockSkewMs as aheadMsMax } from '../../../core/evidence/gossip-interface.ts'
import { wipeKey } from '../../../publisher/keys/key-store.ts'
import type { Evidence } from '../../../core/records/evidence/types.ts'
import { evidenceId } from '../../../core/trust/ids.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { pluralize } from '../../../core/base/format-text.ts'
import { formatDuration } from '../../../core/base/quantities.ts'
import { selectRoleKey, openRoleKey } from '../signing-helpers.ts'
import type { KeyInfo } from '../../../publisher/keys/key-codec.ts'
import { beaconEveryMs, runBeacon } from '../../../publisher/network/beacon-loop.ts'
import { withSyncedView } from '../synced-view.ts'
import type { PublisherPeer } from '../../../publisher/network/publisher-peer.ts'
import { tryHomeLock } from '../../../publisher/home/home-locks.ts'
import type { PublisherHome } from '../../../publisher/trust-store.ts'
import { openHome, selectWithSync } from '../home.ts'

/** With a longer interval, one missed beacon makes nodes stale. */
const EVERY_MAX_MS = 30 * MINUTE

/** `beacon run`: publishes the trust state periodically until stopped. */
export async function beaconRun(context: CommandContext): Promise<CommandResult> {
  const { flags } = context
  const home = await openHome(context)
  const { publisher, authority } = home
  const everyMs = flags.duration('every') ?? beaconEveryMs
  if (everyMs < MINUTE || everyMs > EVERY_MAX_MS) {
    throw new OtaError('USAGE', `--every must be 1m to 30m, got ${formatDuration(everyMs)}`, {
      hint: 'nodes treat a beacon older than an hour as stale; the default is 10m'
    })
  }
  flags.required('key')
  const keyInfo = await selectWithSync(context, home, (trust) =>
    selectRoleKey(context, publisher, trust, 'beacon')
  )
  const { label } = keyInfo
  const data = { key: label, everyMs, network: authority.trustState.network }
  if (context.dryRun)
    return { data: { ...data, dryRun: true }, message: `would sign beacons with ${label}` }
  using lock = await tryHomeLock(publisher, `beacon-${label}`)
  if (lock === null) throw new OtaError('LOCKED', `this home already runs a beacon as ${label}`)
  await publishBeacons(context, home, keyInfo, everyMs)
  return { data }
}

async function publishBeacons(
  context: CommandContext,
  { publisher, authority }: PublisherHome,
  keyInfo: KeyInfo,
  everyMs: number
): Promise<void> {
  const { out, signal } = context
  const { label } = keyInfo
  const key = await openRoleKey(context, publisher, keyInfo)
  try {
    // The fleet knows of sequence numbers that were used elsewhere.
    const request = { subject: 'statements', isOnline: true, needsFleet: true } as const
    await withSyncedView(context, { publisher, authority }, request, async ({ peer }) => {
      warnSkew(context, peer)
      out.note(`publishing a beacon every ${formatDuration(everyMs)} as ${label}; Ctrl-C stops it`)
      const ports = {
        trustState: () => authority.trustState,
        storedEvidence: () => peer.pool.kept(),
        publish: peer.publish.bind(peer),
        onPublished: (evidence: Evidence) => reportBeacon(context, peer, evidence)
      }
      await runBeacon(publisher, ports, { key, everyMs, signal })
    })
  } finally {
    wipeKey(key)
  }
}

function reportBeacon(
  { out }: CommandContext,
  { gossip }: PublisherPeer,
  evidence: Evidence
): void {
  const peers = gossip?.peers().filter(({ ready }) => ready).length ?? 0
  const { seq, body } = evidence
  const version = body.tag === 'beacon' ? body.beacon.trustVersion : 0
  const text = `beacon ${seq}  trust ${version}  to ${pluralize(peers, 'peer')}`
  out.result('beacon', { beacon: evidenceId(evidence), seq, trust: version, peers }, text)
}

function warnSkew(context: CommandContext, { gossip }: PublisherPeer): void {
  const skewMs = gossip?.clockSkewMs() ?? 0
  if (Math.abs(skewMs) < aheadMsMax) return
  const skew = formatDuration(Math.abs(skewMs))
  context.out.warn(
    `the local clock differs from peers by ${skew}; they ignore future-dated beacons`
  )
}
