/** Reads the evidence that a publisher's home has stored. */
import type { Authority } from '../../core/authority/authority.ts'
import { noop } from '../../core/base/noop.ts'
import type { Log } from '../../core/base/ports.ts'
import { Pool } from '../../core/evidence/pool.ts'
import type { NamedOutcomes } from '../../core/records/authority/release-extensions.ts'
import { EvidenceStore } from '../../net/replica/evidence-store.ts'
import { outcomesToName } from '../../core/rollout/outcome/in-service.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext } from '../context.ts'
import { fromText, toHex, toText } from '../../core/base/bytes.ts'
import { networkRules } from '../../core/evidence/modes.ts'

/** Loads the home's evidence file into the pool. */
export async function openEvidenceStore(
  publisher: PublisherContext,
  pool: Pool,
  log: Log
): Promise<EvidenceStore> {
  const { disk, clock, paths } = publisher
  const path = `${paths.home}/evidence`
  return await EvidenceStore.open(disk, log, { path, pool, nowMs: clock.wallMs() })
}

export async function loadStoredEvidence(
  publisher: PublisherContext,
  authority: Pick<Authority, 'trustState'>
): Promise<Pool> {
  const pool = new Pool(authority.trustState)
  await openEvidenceStore(publisher, pool, noop)
  return pool
}

/** The outcomes that this home knows of, in one channel or in all. */
export async function storedInService(
  publisher: PublisherContext,
  trustState: TrustState,
  channel?: string
): Promise<NamedOutcomes> {
  const pool = await loadStoredEvidence(publisher, { trustState })
  const fleet = { trustState, pool, nowMs: publisher.clock.wallMs() }
  return outcomesToName(fleet, channel, await readInService(publisher))
}

/**
 * In an open network, stored verdicts may be forged, and what contradicts them is not stored. So a
 * command that has heard the nodes notes the releases that they agree on.
 */
export async function rememberInService(
  publisher: PublisherContext,
  trustState: TrustState,
  pool: Pool
): Promise<void> {
  if (networkRules(pool).trustsReports) return
  const { disk, clock, paths } = publisher
  const before = await readInService(publisher)
  const fleet = { trustState, pool, nowMs: clock.wallMs() }
  const ids = outcomesToName(fleet, undefined, before).completed.map(toHex)
  if (ids.every((hex) => before.includes(hex))) return
  await disk.writeDurable(`${paths.home}/in-service`, fromText(`${ids.join('\n')}\n`))
}

/** The hex ids that `rememberInService` has noted. */
async function readInService({ disk, paths }: PublisherContext): Promise<readonly string[]> {
  const bytes = await disk.read(`${paths.home}/in-service`)
  return bytes === null ? [] : toText(bytes).split('\n')
}
