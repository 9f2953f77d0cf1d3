/** Signers' homes in memory, with the two ends of the protocol for open requests. */
import { alloc } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import type { Clock } from '../../../lib/core/base/ports.ts'
import { realRandom } from '../../../lib/host/system/random.ts'
import { pathsInHome, type PublisherContext } from '../../../lib/publisher/context.ts'
import type { OpenRequest } from '../../../lib/publisher/cosigning/open-request.ts'
import { RequestClient } from '../../../lib/publisher/cosigning/request-client.ts'
import { RequestServer } from '../../../lib/publisher/cosigning/request-server.ts'
import type { Delegate } from '../../../lib/core/trust/delegation.ts'
import { ensureDelegate } from '../../../lib/publisher/keys/delegate-key.ts'
import type { SigningKey } from '../../../lib/publisher/keys/key-store.ts'
import { testSigningKey } from '../cli/publisher-context.ts'
import { MemoryDisk } from '../core/memory-disk.ts'

export interface Cosigner extends PublisherContext {
  readonly key: SigningKey
  readonly delegate: Delegate
}

type ServerDeps = ConstructorParameters<typeof RequestServer>[0]
type ClientDeps = ConstructorParameters<typeof RequestClient>[0]

/** The home of test signer `n`. */
export async function cosigner(n: number, clock: Clock): Promise<Cosigner> {
  const home = { disk: new MemoryDisk(), clock, random: realRandom(), paths: pathsInHome('/home') }
  await home.disk.makeFolder(home.paths.keys, 0o700)
  const unused = { feed: alloc(32), drawRoot: alloc(32), drawSecret: null, isExternal: false }
  const key = { ...testSigningKey(n), ...unused }
  return { ...home, key, delegate: await ensureDelegate(home, key) }
}

export function serverOf(
  home: Cosigner,
  request: OpenRequest,
  deps: Pick<ServerDeps, 'authority'> & Partial<ServerDeps>
): RequestServer {
  const defaults = { save: () => Promise.resolve(), readPart: () => Promise.resolve(null) }
  return new RequestServer({ ...home, ...defaults, onSkew: noop, ...deps }, request)
}

export function clientOf(
  home: Cosigner,
  deps: Pick<ClientDeps, 'authority' | 'send'>
): RequestClient {
  return new RequestClient({ ...home, signal: new AbortController().signal, ...deps })
}
