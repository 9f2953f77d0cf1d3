/** Reads the evidence that a publisher's home has stored. */
import type { Authority } from '../../core/authority/authority.ts'
import { noop } from '../../core/base/noop.ts'
import type { Log } from '../../core/base/ports.ts'
import { Pool } from '../../core/evidence/pool.ts'
import type { NamedOutcomes } from '../../core/records/authority/in-service-extension.ts'
import { EvidenceStore } from '../../net/replica/evidence-store.ts'
import { outcomesToName } from '../../core/rollout/outcome/in-service.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext } from '../context.ts'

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
  return outcomesToName({ trustState, pool, nowMs: publisher.clock.wallMs() }, channel)
}
