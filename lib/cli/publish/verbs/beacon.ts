import { OtaError } from '../../../base/errors.ts'
import { MINUTE } from '../../../base/units.ts'
import { skewMs as aheadMsMax } from '../../../crowd/answers.ts'
import { currentTrust } from '../../../publish/drafts/control.ts'
import { wipeKey } from '../../../publish/papers/keyfile.ts'
import type { Evidence } from '../../../records/evidence/evidence.ts'
import { evidenceId } from '../../../trust/ids.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { amount } from '../../frame/text.ts'
import { formatDuration } from '../../frame/units.ts'
import { actorOf, openActor } from '../acting.ts'
import { needAuthority } from '../belief.ts'
import { deskOf } from '../desk.ts'
import { atStation } from '../online/at-station.ts'
import { beaconEveryMs, runBeacon } from '../online/beacon.ts'
import { firstLook } from '../online/look.ts'
import { networkOf } from '../online/network.ts'
import type { Station } from '../online/station.ts'

/** With a longer interval, one missed beacon makes nodes stale. */
const EVERY_MAX_MS = 30 * MINUTE

/** `beacon run`: publishes the trust state periodically until stopped. */
export async function beaconRun(context: Context): Promise<Outcome> {
  const { flags, out, signal } = context
  const publisher = deskOf(context)
  const authority = await needAuthority(publisher)
  const trust = currentTrust(authority.believed).body
  const everyMs = flags.duration('every') ?? beaconEveryMs
  if (everyMs < MINUTE || everyMs > EVERY_MAX_MS) {
    throw new OtaError('USAGE', `--every is 1m to 30m, not ${formatDuration(everyMs)}`, {
      hint: 'nodes call what is older than an hour stale; the default is 10m'
    })
  }
  flags.need('key')
  const actor = await actorOf(context, publisher, trust, 'beacon')
  const { label } = actor
  const data = { key: label, everyMs, network: authority.believed.network }
  if (context.dryRun) return { data: { ...data, dryRun: true } }
  const key = await openActor(context, publisher, actor)
  try {
    const network = await networkOf(context, publisher)
    await atStation(context, { desk: publisher, authority, network }, async (peer) => {
      // Sync first to learn of a newer trust or sequence numbers used elsewhere.
      await firstLook(context, publisher, peer)
      warnSkew(context, peer)
      out.note(`a beacon every ${formatDuration(everyMs)} as ${label}; Ctrl-C stops it`)
      const ports = {
        believed: () => authority.believed,
        kept: () => peer.pool.kept(),
        say: peer.say.bind(peer),
        told: (evidence: Evidence) => reportBeacon(context, peer, evidence)
      }
      await runBeacon(publisher, ports, { key, everyMs, signal })
    })
    return { data }
  } finally {
    wipeKey(key)
  }
}

function reportBeacon({ out }: Context, { wire }: Station, evidence: Evidence): void {
  const peers = wire?.peers().filter(({ ready }) => ready).length ?? 0
  const { seq, body } = evidence
  const version = body.tag === 'beacon' ? body.beacon.trustVersion : 0
  const text = `beacon ${seq}  trust ${version}  to ${amount(peers, 'peer')}`
  out.result('beacon', { beacon: evidenceId(evidence), seq, trust: version, peers }, text)
}

function warnSkew(context: Context, { wire }: Station): void {
  const skewMs = wire?.clockSkewMs() ?? 0
  if (Math.abs(skewMs) < aheadMsMax) return
  const off = formatDuration(Math.abs(skewMs))
  context.out.warn(`this clock is ${off} off that of peers, who ignore what lies ahead of them`)
}
