/** Tests how the release a peer runs is classified. */
import test from 'brittle'
import {
  classifyPeer,
  type PeerVerdictContext
} from '../../../../lib/net/gossip/versions/peer-verdict.ts'

const at = (seq: number, epoch = 1) => ({ channel: 'stable', epoch, seq })
const known: PeerVerdictContext = { height: at(5), completed: at(4), agrees: true }

test('a peer is classified against the locally admitted and completed releases', (t) => {
  t.is(classifyPeer(null, known), 'none')
  t.is(classifyPeer(at(3), known), 'behind')
  t.is(classifyPeer(at(4), known), 'current')
  t.is(classifyPeer(at(5), known), 'current', 'rollout in progress')
  t.is(classifyPeer(at(1, 2), known), 'unadmitted', 'a higher epoch takes precedence')
  t.is(classifyPeer(at(6), known), 'unadmitted')
  t.is(classifyPeer(at(6), { ...known, agrees: false }), 'ahead', 'the peer may have newer state')
  t.is(classifyPeer(at(1), { ...known, completed: null }), 'current', 'no completed release yet')
  t.is(classifyPeer(at(1), { height: null, completed: null, agrees: false }), 'ahead')
  t.is(classifyPeer(at(1), { height: null, completed: null, agrees: true }), 'unadmitted')
})
