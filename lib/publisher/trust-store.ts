/** Opens a publisher home's statements, and stores the network that it has joined. */
import { equal, fromText, toText, type Bytes } from '../core/base/bytes.ts'
import { OtaError } from '../core/base/errors.ts'
import { Authority } from '../core/authority/authority.ts'
import { LoadCache } from '../core/authority/load-cache.ts'
import { memoize } from '../core/base/memoize.ts'
import { noop } from '../core/base/noop.ts'
import { encodeStatement } from '../core/records/authority/statement.ts'
import type { PublisherContext } from './context.ts'
import { formatJoin, parseJoin, type Join } from '../core/trust/join-string.ts'
import { toZ32 } from '../core/trust/z32.ts'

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

/** By network. The steps of a command open the home one after another. */
const cachesOf = memoize<PublisherContext['paths'], Map<string, LoadCache>>(() => new Map())

export async function openAuthorityFor(
  publisher: PublisherContext,
  join: Join
): Promise<Authority> {
  const { disk, clock, paths } = publisher
  for (const folder of ['trusted', 'pending']) {
    await disk.makeFolder(`${paths.home}/${folder}`, 0o700)
  }
  const caches = cachesOf(paths)
  const cache = caches.get(toZ32(join.network)) ?? new LoadCache()
  caches.set(toZ32(join.network), cache)
  return await Authority.open(disk, noop, {
    folder: paths.home,
    join: formatJoin(join.network, join.checkpoint),
    nowMs: () => clock.wallMs(),
    cache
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
