import { isPeerFault } from '../../core/authority/peer-fault.ts'
import { equal, toHex, type Bytes } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import { isVerdict } from '../../core/evidence/durable-records.ts'
import { decodeEvidence } from '../../core/records/evidence/envelope.ts'
import type { OfferResult } from '../../core/evidence/gossip-interface.ts'
import type { MirrorConsumer } from '../../net/feed/mirror/mirror-set.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { DaemonContext } from '../context/context.ts'

/** The set of ignored evidence is cleared at this size, which only costs repeat requests. */
const ignoredMax = 4_096

/** Passes records from mirrors through the same validation as records from peers. */
export function createMirrorReceiver(
  { authority, pool }: Pick<DaemonContext, 'authority' | 'pool'>,
  network: Pick<GossipNetwork, 'publish' | 'peers'>
): MirrorConsumer {
  const ignored = new Set<string>()
  return {
    wants: (ids) => authority.wants(ids),
    take: async (bytes, id) => {
      const verdict = await authority.intake(bytes, 'mirror')
      return !isPeerFault(verdict) && matchesId(verdict.id, id)
    },
    wantsEvidence: (id) => !ignored.has(toHex(id)) && pool.get(id) === null,
    unknownSigner: (bytes) => {
      const signer = isVerdict(bytes)
        ? orNull(() => decodeEvidence(bytes, authority.trustState.network).signer)
        : null
      return signer !== null && pool.memberOf(signer) === null ? signer : null
    },
    takeMembership: (bytes) => network.publish(bytes).answer !== 'rejected',
    takeEvidence: (bytes, id) => {
      const offer = network.publish(bytes)
      if (offer.answer === 'ignored') {
        if (ignored.size >= ignoredMax) ignored.clear()
        ignored.add(toHex(id))
      }
      return isValidOffer(offer, id)
    },
    hasPeers: () => network.peers().some(({ ready }) => ready)
  }
}

/** An undecodable record has no id; the caller goes by its error instead. */
function matchesId(actual: Bytes | null, id: Bytes): boolean {
  return actual === null || equal(actual, id)
}

function isValidOffer({ answer, id: actual }: OfferResult, id: Bytes): boolean {
  return answer !== 'rejected' && matchesId(actual, id)
}
