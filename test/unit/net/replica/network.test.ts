import test from 'brittle'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { gossipSettleMs } from '../../../../lib/net/replica/network.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { openNode } from '../../../support/daemon/node-harness.ts'
import { foundNetwork, makeRelease, signRelease } from '../../../support/core/statements.ts'

test('a publisher gossips at the pace of its fastest channel', async (t) => {
  const network = foundNetwork({})
  const harness = await openNode(t, network)
  t.is(gossipSettleMs(harness.authority.trustState, null), MINUTE)
  const { policy } = readPolicyFile({ plan: 'fast' }, { nodes: 4 })
  const release = makeRelease(network.id, { seq: 1, channel: 'staging', policy })
  await harness.deliver(network.first, signRelease(network.id, release))
  const { trustState } = harness.authority
  t.is(gossipSettleMs(trustState, null), policy.gate.settleMs)
  t.is(gossipSettleMs(trustState, 'stable'), MINUTE)
})
