/**
 * Finds the trust (a version of the network's list of keys) by which a draft, a statement that still needs
 * signatures, is judged. Also drafts the renewal of a trust that is about to expire.
 */

import { equal, type Bytes } from '../../core/base/bytes.ts'
import { DAY } from '../../core/base/units.ts'
import { decodeStatement } from '../../core/records/authority/statement.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import { renewalPeriodMs } from '../../core/trust/queries/trust-dates.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { currentTrust } from './control.ts'
import { createDraft, draftFromStatement, type Draft } from './request.ts'

/** Reads a locally signed trust, which provides labels while offline. */
async function readTrustDraft(publisher: PublisherContext, id: Bytes): Promise<Bytes | null> {
  return await publisher.disk.read(`${publisher.paths.drafts}/${toZ32(id)}`)
}

/** Lists locally signed trusts of all networks. */
async function listTrustDrafts(publisher: PublisherContext): Promise<readonly Bytes[]> {
  const found: Bytes[] = []
  for (const name of await publisher.disk.list(publisher.paths.drafts)) {
    const bytes = await publisher.disk.read(`${publisher.paths.drafts}/${name}`)
    // Skip files left by interrupted writes.
    if (bytes !== null && !name.endsWith('.tmp')) found.push(bytes)
  }
  return found
}

/**
 * Returns the newest accepted trust. Without one, falls back to a locally signed trust (referenced
 * by or preceding the draft), which may not be in force.
 */
export async function effectiveTrust(
  publisher: PublisherContext,
  draft: Draft,
  trustState: TrustState | null
): Promise<Trust | null> {
  // A trust that is committed already may still be signed, by the keys that it replaced too.
  const place = trustState?.trusts.findIndex(({ id }) => equal(id, draft.id)) ?? -1
  const deciding = trustState?.trusts[place - 1] ?? trustState?.trust
  if (deciding) return deciding.body
  const { body } = draft
  if (body.tag !== 'trust') return await referencedTrust(publisher, draft, trustState)
  const signed = (await listTrustDrafts(publisher)).map((bytes) =>
    draftFromStatement(decodeStatement(bytes))
  )
  const below = signed
    .filter(({ network }) => equal(network, draft.network))
    .flatMap((candidate) => (candidate.body.tag === 'trust' ? [candidate.body.trust] : []))
    .filter(({ version }) => version < body.trust.version)
  return below.toSorted((a, b) => b.version - a.version)[0] ?? null
}

/** Returns the trust the draft references, used to validate draws; null if unknown. */
export async function referencedTrust(
  publisher: PublisherContext,
  draft: Draft,
  trustState: TrustState | null
): Promise<Trust | null> {
  const trustId = referencedTrustId(draft)
  if (trustId === null) return null
  const known = trustState?.trusts.find(({ id }) => equal(id, trustId))
  if (known !== undefined) return known.body
  const bytes = await readTrustDraft(publisher, trustId)
  if (bytes === null) return null
  const { body } = draftFromStatement(decodeStatement(bytes))
  return body.tag === 'trust' ? body.trust : null
}

export function referencedTrustId({ body }: Draft): Bytes | null {
  switch (body.tag) {
    case 'release':
      return body.release.head.trustId
    case 'control':
      return body.control.head.trustId
    case 'era':
      return body.era.head.trustId
    case 'revoke':
      return body.revoke.head.trustId
    case 'variables':
      return body.variables.head.trustId
    case 'trust':
    default:
      return null
  }
}

export const trustLifetimeMs = 365 * DAY

/**
 * Null if no renewal is due. It lasts as long as the current trust, from which its dates follow, so
 * that homes which renew at the same time sign the same statement. Two different ones would be a fork.
 */
export function draftRenewal(trustState: TrustState, nowMs: number): Draft | null {
  const before = currentTrust(trustState).body
  const lifetimeMs = before.expiresMs - before.issuedMs
  // A short trust would otherwise be due from its first day.
  const periodMs = Math.min(renewalPeriodMs, Math.floor(lifetimeMs / 3))
  const dueMs = before.expiresMs - periodMs
  if (nowMs < dueMs || lifetimeMs <= 0) return null
  const everyMs = lifetimeMs - periodMs
  const issuedMs = dueMs + everyMs * Math.floor((nowMs - dueMs) / everyMs)
  const trust = {
    ...before,
    version: before.version + 1,
    issuedMs,
    expiresMs: issuedMs + lifetimeMs
  }
  return createDraft(trustState.network, { tag: 'trust', trust })
}
