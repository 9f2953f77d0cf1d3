/** Opens a publisher home's statements and resolves drafts and trusts in them. */
import { equal, fromText, toText, type Bytes } from '../core/base/bytes.ts'
import { OtaError, orNull } from '../core/base/errors.ts'
import { Authority } from '../core/authority/authority.ts'
import { noop } from '../core/base/noop.ts'
import { decodeStatement, encodeStatement } from '../core/records/authority/statement.ts'
import type { Trust } from '../core/records/authority/trust.ts'
import type { PublisherContext } from './context.ts'
import { draftFromStatement, readRequest, type Draft } from './drafts/request.ts'
import { listTrustDrafts, readTrustDraft } from './sign.ts'
import type { TrustState } from '../core/trust/state/trust-state.ts'
import { formatJoin, parseJoin, type Join } from '../core/trust/join-string.ts'
import { findByIdPrefix } from '../core/trust/find-by-id-prefix.ts'
import { toZ32 } from '../core/trust/z32.ts'
import { DelegatingError } from '../core/base/delegating-error.ts'

/** A home that has joined a network, with its statements. */
export interface PublisherHome {
  readonly publisher: PublisherContext
  readonly authority: Authority
}

/** Reads this home's join string. Returns null before `init` or `join`. */
export async function readJoin({ disk, paths }: PublisherContext): Promise<Join | null> {
  const bytes = await disk.read(`${paths.home}/network`)
  return bytes === null ? null : parseJoin(toText(bytes))
}

/** Stores the join string. Throws `USAGE` if this home belongs to another network. */
export async function writeJoin(publisher: PublisherContext, join: Join): Promise<void> {
  await refuseOtherNetwork(publisher, join.network)
  await publisher.disk.makeFolder(publisher.paths.home, 0o700)
  const text = `${formatJoin(join.network, join.checkpoint)}\n`
  await publisher.disk.writeDurable(`${publisher.paths.home}/network`, fromText(text))
}

/** A home follows only one network. Pass null when creating a new one. */
export async function refuseOtherNetwork(
  publisher: PublisherContext,
  network: Bytes | null
): Promise<void> {
  const before = await readJoin(publisher)
  if (before === null || (network !== null && equal(before.network, network))) return
  const other = formatJoin(before.network).slice(0, 8)
  throw new OtaError('USAGE', `${publisher.paths.home} follows network ${other}`, {
    hint: 'use a separate --home for each network'
  })
}

/** Opens this home's statements. Returns null if it has not joined a network. */
export async function openAuthority(publisher: PublisherContext): Promise<Authority | null> {
  const join = await readJoin(publisher)
  return join === null ? null : await openAuthorityFor(publisher, join)
}

/** Like `openAuthority`, but throws `TRUST_GAP` instead of returning null. */
export async function requireAuthority(publisher: PublisherContext): Promise<Authority> {
  const authority = await openAuthority(publisher)
  if (authority !== null) return authority
  throw new OtaError('TRUST_GAP', 'this home has not joined a network', {
    hint: 'create one with ota-publish init, or join one with ota-publish join JOIN'
  })
}

export async function openAuthorityFor(
  publisher: PublisherContext,
  join: Join
): Promise<Authority> {
  const { disk, clock, paths } = publisher
  for (const folder of ['trusted', 'pending']) {
    await disk.makeFolder(`${paths.home}/${folder}`, 0o700)
  }
  return await Authority.open(disk, noop, {
    folder: paths.home,
    join: formatJoin(join.network, join.checkpoint),
    nowMs: () => clock.wallMs()
  })
}

/** Adds the statements that other commands have stored since `authority` was opened. */
export async function reloadStatements(
  { disk, paths }: PublisherContext,
  authority: Authority
): Promise<void> {
  const changed: Bytes[] = []
  const known = new Map(
    [...authority.trustState.held.values()].map(({ parsed }) => [
      toZ32(parsed.known.id),
      parsed.known.statement
    ])
  )
  for (const folder of [`${paths.home}/trusted`, `${paths.home}/pending`]) {
    for (const name of await disk.list(folder)) {
      const bytes = name.includes('.') ? null : await disk.read(`${folder}/${name}`)
      const statement = known.get(name)
      if (bytes === null || (statement !== undefined && equal(encodeStatement(statement), bytes)))
        continue
      changed.push(bytes)
    }
  }
  await Promise.all(changed.map((bytes) => authority.intake(bytes, 'home')))
}

/** Loads a draft from a request file or by the id of a stored statement. */
export async function readDraft(
  publisher: PublisherContext,
  arg: string,
  trustState: TrustState | null
): Promise<Draft> {
  const looksLikeFile = arg === '-' || /[./\\]/.test(arg)
  if (looksLikeFile || (await publisher.disk.stat(arg)) !== null) {
    return await readRequest(publisher.disk, arg)
  }
  if (trustState === null) {
    throw new DelegatingError(
      'USAGE',
      `there is no file ${arg}, and this home has joined no network`,
      {
        hint: requestHint(arg),
        forOthers: ['show']
      }
    )
  }
  return draftFromStatement(findStatement(trustState, arg))
}

function requestHint(id: string): string {
  return `ask a home that has the statement for its request: ota-publish show ${id} -o ${id}.req`
}

function findStatement(trustState: TrustState, arg: string) {
  const all = [...trustState.held.values()].map(({ parsed }) => parsed.known)
  const ids = all.map(({ id }) => id)
  const wanted = orNull(() => findByIdPrefix(arg, ids, 'statement'), 'USAGE')
  const found = all.find(({ id }) => id === wanted)
  if (found !== undefined) return found.statement
  throw new DelegatingError('USAGE', `"${arg}" is neither a file nor the id of a known statement`, {
    hint: `see: ota-publish log; or ${requestHint(arg)}`,
    forOthers: ['show']
  })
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

function referencedTrustId({ body }: Draft): Bytes | null {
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
