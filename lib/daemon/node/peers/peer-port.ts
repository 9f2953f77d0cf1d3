/** What a canary needs from the network and the host so that other nodes can test it with `verify.peer`. */
import { alloc, concat, type Bytes } from '../../../core/base/bytes.ts'
import type { Random } from '../../../core/base/ports.ts'
import type { UnreadMetric } from '../../../core/rollout/analysis/checks/declared/checks.ts'
import type { PeerCommands } from '../../../host/deploy/health/peer-commands.ts'
import type { PeerTestExchange } from '../../../net/gossip/status/peer-test-exchange.ts'

export interface PeerPort {
  readonly random: Random
  /** Null if the operator has declined to take part. */
  readonly exchange: Pick<PeerTestExchange, 'serveAs' | 'request' | 'answer'> | null
  readonly commands: Pick<PeerCommands, 'declaredBy' | 'address' | 'test'> & {
    readonly record?: Pick<
      PeerCommands['record'],
      'broken' | 'setBroken' | 'unreached' | 'setUnreached'
    >
  }
  /** The readings that the latest process of a release does not give. */
  readonly unread?: (release: string) => readonly UnreadMetric[]
}

/** The nonce that encrypts the address under test, derived from the request's id. */
export function addressNonce(id: Bytes): Bytes {
  return concat([id, alloc(8)])
}
