import test from 'brittle'
import { hasMembershipEnded } from '../../../../lib/core/trust/membership.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { makeMembership, makeTrust } from '../../../support/core/statements.ts'

test('a node that lacks the trust with its enrol key is joining, and not revoked', (t) => {
  const { trustState: first, network } = new SimulatedFleet({ nodes: 1 })
  const body = makeTrust({ version: 2, roles: { enrol: { members: [5] } } })
  const trust = { ...first.trust!, body }
  const second: TrustState = { ...first, trust, trusts: [...first.trusts, trust] }
  const hasEnded = (enroller: number): readonly boolean[] =>
    [first, second].map((trustState) =>
      hasMembershipEnded(
        trustState,
        makeMembership({ network: network.id, slot: 9, node: 9, enroller })
      )
    )
  t.alike(hasEnded(5), [false, false], 'the key of the second trust')
  t.alike(hasEnded(4), [false, true], 'the key that the second trust has removed')
})
