// The limits of statements and evidence that take long to reach on a running node.
// `daemon/statement-limits.test.ts` has the others.
import test from 'brittle'
import type { Bytes } from '../../../lib/core/base/bytes.ts'
import * as limits from '../../../lib/core/base/limits.ts'
import { HOUR, MIB } from '../../../lib/core/base/units.ts'
import { OVERHEAD_BYTES } from '../../../lib/core/evidence/evidence-budget.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { signEvidence } from '../../../lib/core/trust/sign.ts'
import * as build from '../../support/core/statements.ts'
import { ScriptedNetwork, upTo } from '../../support/daemon/scripted-network.ts'

const slow = { timeout: HOUR }

async function releaseCount(network: ScriptedNetwork): Promise<number | undefined> {
  return (await network.held()).channels[0]?.releases.length
}

test('one statement more than the limit prunes the oldest release', slow, async (t) => {
  const network = await ScriptedNetwork.start(t)
  // The trust is one of the statements.
  const numbers = upTo(limits.authoritySetMax)
  const releases = numbers.map((seq) => network.release(seq))
  const kept = async (): Promise<number[] | undefined> =>
    (await network.held()).channels[0]?.releases.map(({ seq }) => seq).toReversed()
  await network.importStatements(releases.slice(0, -1))
  t.alike(await kept(), numbers.slice(0, -1))
  await network.importStatements(releases.slice(-1))
  t.alike(await kept(), numbers.slice(1), 'the oldest release is pruned')
})

test('permanent statements have a quota, and leave room for releases', slow, async (t) => {
  const network = await ScriptedNetwork.start(t)
  const room = limits.authoritySetMax / 2
  await network.importStatements(upTo(room + 1).map((n) => network.release(n)))
  const pauses = upTo(limits.permanentStatementsMax + 1).map((n) => {
    const control = build.makeControl(network.id, build.idOf(n), { head: network.head(n) })
    return build.signControl(network.id, control)
  })
  t.is(await network.importStatements(pauses.slice(0, -1)), limits.permanentStatementsMax)
  t.is(await network.importStatements(pauses.slice(-1)), 'OVER_LIMIT')
  await network.node.stop()
  await network.node.start()
  t.is((await network.held()).controls.length, limits.permanentStatementsMax)
  t.is(await releaseCount(network), room)
})

for (const steps of [limits.trustStepsMax, limits.trustStepsMax + 1]) {
  test(`a node follows ${steps} changes of the root key`, slow, async (t) => {
    const roles = { root: { members: [100] } }
    const network = await ScriptedNetwork.start(t, { roles })
    const chain = upTo(steps).map((n) =>
      network.trust({ version: n + 1, roles: { root: { members: [100 + n] } } }, [99 + n, 100 + n])
    )
    await network.importStatements(chain)
    const version = async () => (await network.node.status())?.trust?.version
    await network.node.until('the newest trust', async () => (await version()) === steps + 1)
    await network.node.stop()
    await network.node.start()
    t.is(await version(), steps + 1, 'also after a restart')
  })
}

test('reports on another channel are evicted when memory is full', slow, async (t) => {
  const network = await ScriptedNetwork.start(t)
  const policy = compilePlan('standard', { nodes: 300_000 })
  const releases = upTo(5).map((n) => network.release(n, { channel: `c${n}`, policy }))
  await network.importStatements(releases)
  const [oldest, ...others] = releases.map(build.idOfStatement) as [Bytes, ...Bytes[]]
  let [nodes, heldBytes] = [0, 0]
  /** Returns how many reports of new nodes were accepted. */
  const report = async (release: Bytes, count: number): Promise<number> => {
    const enrol = { arm: 'baseline', stratum: 1, dataMask: 0 } as const
    const records = upTo(count).map(() => {
      const place = { subject: release.slice(0, 16), stage: 1 + (++nodes % 16), interval: 0 }
      const draft = { ...place, seq: 0, ttlS: 0, body: { tag: 'enrol', enrol } as const }
      return signEvidence(network.id, build.nodePair(nodes), draft, Math.floor(Date.now() / 1e3))
        .wire
    })
    const result = await network.import(records)
    if (typeof result === 'string') throw new Error(result)
    const each = OVERHEAD_BYTES.reporter + OVERHEAD_BYTES.statement + (records[0]?.length ?? 0)
    heldBytes += result.evidence * each
    return result.evidence
  }
  const fillTo = async (bytes: number): Promise<void> => {
    const isFilled = (): boolean => heldBytes >= bytes
    for (let turn = 0; !isFilled(); turn++) {
      const accepted = await report(others[turn % others.length] ?? oldest, 500)
      if (accepted === 0) throw new Error(`no report is accepted at ${heldBytes} bytes`)
    }
  }
  await report(oldest, 3_000)
  await fillTo(limits.evidenceMemoryBytesMax - MIB)
  t.ok((await report(oldest, 50)) > 0, 'below the limit')
  // The node measures after every 1,024 reports.
  await fillTo(limits.evidenceMemoryBytesMax + 1.5 * MIB)
  t.is(await report(oldest, 50), 0, 'above it')
})
