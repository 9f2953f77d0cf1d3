/** Mapping from an app's responsibility to the node's rollout tier. */
import test from 'brittle'
import { effectiveTier } from '../../../../lib/daemon/node/decision-input.ts'

test('higher responsibility moves a node to a later tier', (t) => {
  t.alike(
    [0, 33, 34, 66, 67, 100].map((responsibility) => effectiveTier(0, responsibility)),
    [0, 0, 1, 1, 2, 2]
  )
  t.alike([effectiveTier(1, 0), effectiveTier(2, 0), effectiveTier(1, 90)], [1, 2, 2])
})
