// A node that joins after renewals or rotations admits the releases of the trusts before its own.
import test from 'brittle'
import { Authority } from '../../../../lib/core/authority/authority.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeRelease,
  makeTrust,
  signRelease,
  signTrust,
  testNowMs,
  wire
} from '../../../support/core/statements.ts'

const network = foundNetwork()

function orders<T>(items: readonly T[]): readonly (readonly T[])[] {
  if (items.length === 0) return [[]]
  return items.flatMap((item, index) =>
    orders(items.toSpliced(index, 1)).map((rest) => [item].concat(rest))
  )
}

const roots = {
  renewals: [
    [1, 2, 3],
    [1, 2, 3]
  ],
  'rotations of every root key': [
    [5, 6, 7],
    [8, 9, 10]
  ]
} as const

for (const [name, [second, third]] of Object.entries(roots)) {
  test(`after ${name}, statements may arrive once each and in any order`, async (t) => {
    const trustOf = (version: number, before: readonly number[], members: readonly number[]) => {
      const trust = makeTrust({ version, roles: { root: { members, threshold: 2 } } })
      return signTrust(network.id, trust, [...new Set([...before, ...members])])
    }
    const trusts = [network.first, trustOf(2, [1, 2], second), trustOf(3, second.slice(1), third)]
    const releases = trusts.slice(0, 2).map((trust, index) => {
      const head = headUnder(index + 1, idOfStatement(trust))
      return signRelease(network.id, makeRelease(network.id, { head, seq: index + 1 }))
    })
    const all: readonly Statement[] = [...trusts, ...releases]
    const failed: string[] = []
    for (const version of [2, 3]) {
      const join = formatJoin(network.id, { version, id: idOfStatement(trusts[version - 1]!) })
      for (const order of orders(all)) {
        const options = { folder: 'home', join, nowMs: () => testNowMs }
        const authority = await Authority.open(new MemoryDisk(), () => {}, options)
        for (const statement of order) await authority.intake(wire(statement), 'feed')
        const { trust, releases: admitted } = authority.trustState
        if (trust?.body.version === 3 && admitted.length === 2) continue
        failed.push(`join at ${version}: ${order.map((item) => all.indexOf(item)).join('')}`)
      }
    }
    t.alike(failed, [])
  })
}

test('an earlier trust counts only once it leads to the checkpoint, also after a restart', async (t) => {
  const trustOf = (version: number, root: number, before: readonly number[]): Statement => {
    const roles = { root: { members: [root] } }
    return signTrust(network.id, makeTrust({ version, roles }), [...before, root])
  }
  const [second, forged, third] = [trustOf(2, 5, [1, 2]), trustOf(2, 9, [1, 2]), trustOf(3, 6, [5])]
  const under = (trust: Statement, seq: number): Statement => {
    const head = headUnder(2, idOfStatement(trust))
    return signRelease(network.id, makeRelease(network.id, { head, seq }))
  }
  const disk = new MemoryDisk()
  const join = formatJoin(network.id, { version: 3, id: idOfStatement(third) })
  const admittedAfter = async (...statements: Statement[]): Promise<readonly number[]> => {
    const options = { folder: 'home', join, nowMs: () => testNowMs }
    const authority = await Authority.open(disk, () => {}, options)
    for (const statement of statements) await authority.intake(wire(statement), 'peer')
    t.is(authority.trustState.fork.length, 0)
    return authority.trustState.releases.map(({ body }) => body.seq)
  }
  t.alike(await admittedAfter(third, network.first, forged, under(forged, 9)), [])
  t.alike(await admittedAfter(second, under(second, 1)), [], 'the link lacks its signature')
  t.alike(await admittedAfter(third), [1])
  t.alike(await admittedAfter(forged), [1])
  t.alike(await admittedAfter(), [1])
})
