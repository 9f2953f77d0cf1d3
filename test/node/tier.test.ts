/** Mapping from an app's responsibility to the node's rollout tier. */
import test from 'brittle'
import { laterTier } from '../../lib/node/input.ts'

test('higher responsibility moves a node to a later tier', (t) => {
  t.alike(
    [0, 33, 34, 66, 67, 100].map((responsibility) => laterTier(0, responsibility)),
    [0, 0, 1, 1, 2, 2]
  )
  t.alike([laterTier(1, 0), laterTier(2, 0), laterTier(1, 90)], [1, 2, 2])
})
