/** Reads the evidence that a publisher's home has stored. */
import type { Authority } from '../authority/authority.ts'
import type { Bytes } from '../base/bytes.ts'
import { noop } from '../base/noop.ts'
import type { Log } from '../base/ports.ts'
import { Pool } from '../evidence/pool.ts'
import { EvidenceStore } from '../replica/evidence-store.ts'
import { releasesInService } from '../rollout/decide/in-service.ts'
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

/** The ids of the releases that this home knows to be in service, in one channel or in all. */
export async function storedInService(
  publisher: PublisherContext,
  trustState: TrustState,
  channel?: string
): Promise<readonly Bytes[]> {
  const pool = await loadStoredEvidence(publisher, { trustState })
  return releasesInService({ trustState, pool, nowMs: publisher.clock.wallMs() }, channel)
}
