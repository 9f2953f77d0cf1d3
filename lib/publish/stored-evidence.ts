/** Reads the evidence that a publisher's home has stored. */
import type { Authority } from '../authority/authority.ts'
import { noop } from '../base/noop.ts'
import type { Log } from '../base/ports.ts'
import { Pool } from '../evidence/pool.ts'
import type { NamedOutcomes } from '../records/authority/in-service-extension.ts'
import { EvidenceStore } from '../replica/evidence-store.ts'
import { outcomesToName } from '../rollout/decide/in-service.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import type { PublisherContext } from './context.ts'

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
