/** Tests how the release a peer runs is classified. */
import test from 'brittle'
import { judgePeer, type Known } from '../../lib/gossip/versions/verdict.ts'

const at = (seq: number, epoch = 1) => ({ channel: 'stable', epoch, seq })
const known: Known = { height: at(5), completed: at(4), agrees: true }

test('a peer is classified against the locally admitted and completed releases', (t) => {
  t.is(judgePeer(null, known), 'none')
  t.is(judgePeer(at(3), known), 'behind')
  t.is(judgePeer(at(4), known), 'current')
  t.is(judgePeer(at(5), known), 'current', 'rollout in progress')
  t.is(judgePeer(at(1, 2), known), 'unadmitted', 'a higher epoch counts first')
  t.is(judgePeer(at(6), known), 'unadmitted')
  t.is(judgePeer(at(6), { ...known, agrees: false }), 'ahead', 'it may know more than we do')
  t.is(judgePeer(at(1), { ...known, completed: null }), 'current', 'no completed release yet')
  t.is(judgePeer(at(1), { height: null, completed: null, agrees: false }), 'ahead')
  t.is(judgePeer(at(1), { height: null, completed: null, agrees: true }), 'unadmitted')
})
