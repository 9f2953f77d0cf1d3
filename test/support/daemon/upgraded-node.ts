/** Signed releases of an open network, and a node in memory that has installed some of them. */
import type { TestContext } from 'brittle'
import { noop } from '../../../lib/core/base/noop.ts'
import { HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import type { Statement } from '../../../lib/core/records/authority/statement.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import type { Release } from '../../../lib/core/records/authority/release.ts'
import {
  foundNetwork,
  idOfStatement,
  makeArtifact,
  makeRelease,
  signRelease
} from '../core/statements.ts'
import { openNode, type NodeHarness, type NodeHarnessOptions } from './node-harness.ts'

export const network = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })

export function release(seq: number, fields: Partial<Release> = {}): Statement {
  const body = makeRelease(network.id, { seq, label: `${seq}.0.0`, policy, ...fields })
  return signRelease(network.id, body)
}

/** A release with a tree of its own. */
export function releaseOf(seq: number): Statement {
  return release(seq, { artifacts: [makeArtifact(seq)] })
}

export function nameOf(seq: number): string {
  return toZ32(idOfStatement(releaseOf(seq)))
}

/** Advances the clock by exactly `ms`. On its own, `run` stops at the last timer that is due. */
export async function advance(harness: NodeHarness, ms: number): Promise<void> {
  harness.clock.after(ms, noop)
  await harness.run(ms)
}

/** A node that has installed releases 1 to `count`, one after the other. */
export async function upgradedNode(t: TestContext, count: number): Promise<NodeHarness> {
  const harness = await openNode(t, network)
  await harness.deliver(network.first, releaseOf(1))
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  for (let seq = 2; seq <= count; seq++) {
    await harness.deliver(releaseOf(seq))
    await harness.run(2 * HOUR)
  }
  return harness
}

/** A node that has installed `release(1)`. */
export async function runningNode(
  t: TestContext,
  options: NodeHarnessOptions = {}
): Promise<NodeHarness> {
  const harness = await openNode(t, network, options)
  await harness.deliver(network.first, release(1))
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  t.is(harness.node.runs(), toZ32(idOfStatement(release(1))))
  return harness
}
