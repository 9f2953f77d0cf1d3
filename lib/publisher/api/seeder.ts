/** Implements `Publisher.seed` and `ota-publish seed`. */
import { resolve } from 'node:path'
import { OtaError, errorMessage } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import { HOUR, KIB } from '../../core/base/units.ts'
import { PeerSession } from '../network/peer-session.ts'
import { refuseRunningSeeder } from '../network/seeder-record.ts'
import { startSeeding } from '../operations/seed.ts'
import { describeOpenClashes } from '../release/clash-result.ts'
import { resolveAllInHome } from '../home/release-argument.ts'
import { sessionOptions, type Home } from './home.ts'
import type { Seeder, SeedOptions } from './types.ts'

/** As `limits.upload` on a node; at this rate a block takes about 15 seconds. */
export const uploadBytesPerSecondMin = 16 * KIB

export async function openSeeder(home: Home, options: SeedOptions): Promise<Seeder> {
  const { operation, publisher } = home
  const { releases = [], mirror, uploadBytesPerSecond = Infinity } = options
  if (home.network === null) throw new OtaError('USAGE', 'seed needs a network')
  if (!(uploadBytesPerSecond >= uploadBytesPerSecondMin)) {
    throw new OtaError('USAGE', `uploadBytesPerSecond must be at least ${uploadBytesPerSecondMin}`)
  }
  const connection = await sessionOptions(home)
  const wanted = await resolveAllInHome(publisher, connection.authority.trustState, releases)
  await refuseRunningSeeder(publisher)
  const session = new PeerSession(operation, { ...connection, uploadBytesPerSecond })
  const timer = setInterval(noop, HOUR)
  let closing: Promise<void> | null = null
  const close = async (): Promise<void> => {
    operation.signal.removeEventListener('abort', onAbort)
    await (closing ??= session.close().finally(() => clearInterval(timer)))
  }
  const onAbort = (): void =>
    void close().catch((error: unknown) => operation.out.warn(errorMessage(error)))
  let trees: number
  try {
    await session.peer.ready()
    trees = await startSeeding(operation, session, {
      wanted,
      mirror: mirror === undefined ? null : resolve(mirror)
    })
    operation.signal.throwIfAborted()
  } catch (error) {
    await close()
    throw error
  }
  operation.signal.addEventListener('abort', onAbort)
  const { peer, authority } = session
  const warned = new Set<string>()
  const warnOfClashes = (): void => {
    for (const text of describeOpenClashes(authority.trustState)) {
      if (!warned.has(text) && closing === null) operation.out.warn(text)
      warned.add(text)
    }
  }
  authority.onChange(warnOfClashes)
  warnOfClashes()
  return {
    address: peer.gossip?.address() ?? '',
    tcpAddress: peer.gossip?.tcpAddress() ?? null,
    trees,
    nodes: () => peer.census(),
    peers: () => peer.gossip?.peers().length ?? 0,
    close
  }
}
