// What a node holds and passes on must not grow with the history, nor lose what a new node needs.
import test from 'brittle'
import * as fc from 'fast-check'
import { offeredIds } from '../../../../lib/core/authority/statement-exchange.ts'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { permanentStatementsMax, releasesOfferedMin } from '../../../../lib/core/base/limits.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import { DAY } from '../../../../lib/core/base/units.ts'
import { inServiceExtension } from '../../../../lib/core/records/authority/release-extensions.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { Admission } from '../../../../lib/core/trust/intake/admission.ts'
import { entriesOf, mergedExtensions } from '../../../../lib/core/trust/merged-revokes.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import { findRevoke, revokedSlotsOf } from '../../../../lib/core/trust/revocations.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { draftMergedRevokes } from '../../../../lib/publisher/drafts/merge-revokes.ts'
import * as build from '../../../support/core/statements.ts'
import { retirementExtension } from '../../../../lib/core/records/authority/control.ts'
import { restoreTrustState } from '../../../../lib/core/trust/intake/restore.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'

const network = build.foundNetwork({ roles: { enrol: { members: [4, 5] } } })
const seed = Number(process.env['TEST_SEED'] ?? 1)

function stateOf(statements: readonly Statement[], start?: TrustState): TrustState {
  const admission = new Admission(start ?? emptyTrustState(network.id))
  for (const statement of [network.first, ...statements]) admission.take(statement, build.testNowMs)
  return admission.finish()
}

const revokeOf = (invite: number, slots: readonly number[] = []) =>
  build.makeRevoke(network.id, build.idOf(invite), { slots })

const digestOf = (state: TrustState): string => toHex(authorityDigest(state))

test('merging loses no revocation, adds none, and does not depend on the order', async (t) => {
  const target = fc.record({
    invite: fc.nat(3),
    slots: fc.uniqueArray(fc.nat(3), { maxLength: 2 })
  })
  const spec = fc.record({
    targets: fc.array(target, { minLength: 1, maxLength: 4 }),
    signer: fc.constantFrom(4, 5)
  })
  const withoutFour = build.makeTrust({ version: 2, roles: { enrol: { members: [5] } } })
  const rotation = build.signTrust(network.id, withoutFour, [1, 2])
  const property = fc.property(fc.array(spec, { maxLength: 7 }), (specs) => {
    const statements = specs.map(({ targets, signer }, index) => {
      const bodies = targets.map(({ invite, slots }) => revokeOf(invite, slots))
      const ext = bodies.length > 1 ? mergedExtensions(bodies.flatMap(entriesOf)) : []
      const head = build.headUnder(1, network.id, index)
      return build.signRevoke(network.id, { ...bodies[0]!, head, ext }, [signer])
    })
    const state = stateOf(statements)
    const isRight = (held: TrustState, signers: readonly number[]): boolean =>
      Array.from({ length: 20 }, (_, n) => [n >> 2, n & 3] as const).every(([invite, slot]) => {
        const expected = specs
          .flatMap(({ targets, signer }) => (signers.includes(signer) ? targets : []))
          .some(
            (one) => one.invite === invite && (one.slots.length === 0 || one.slots.includes(slot))
          )
        const key = build.idOf(invite)
        const isFound = findRevoke(held, { invite: key, slot }) !== undefined
        return (
          isFound === expected && (revokedSlotsOf(held, key)?.includes(slot) ?? true) === expected
        )
      })
    // An older version stores every one of them.
    const stored = [network.first, ...statements].map((statement) => ({ statement, settled: true }))
    const roots = { network: network.id, checkpoint: null, adopted: null }
    return (
      digestOf(state) === digestOf(restoreTrustState(roots, stored).trustState) &&
      digestOf(state) === digestOf(stateOf([...statements, ...statements].toReversed())) &&
      isRight(state, [4, 5]) &&
      isRight(stateOf([rotation], state), [5])
    )
  })
  await t.execution(fc.assert(property, { seed, numRuns: 100 }))
})

test('a key that has used up its revokes can merge them, and they leave room for releases', (t) => {
  const numbers = Array.from({ length: permanentStatementsMax }, (_, n) => n)
  const revokes = numbers.map((n) => build.signRevoke(network.id, revokeOf(n, n % 2 ? [] : [n, 7])))
  const full = stateOf([...revokes, ...chain(100, () => false)])
  t.is(full.releases.length, 100)
  const drafts = draftMergedRevokes(full, build.keyOf(4), { nowMs: build.testNowMs })
  const merged = stateOf(
    drafts.map(({ statement }) => build.signed(statement, [4])),
    full
  )
  t.is(merged.revokes.length, 2)
  const slotsIn = (state: TrustState) =>
    numbers.map((n) => revokedSlotsOf(state, build.idOf(n))?.toSorted((a, b) => a - b))
  t.alike(slotsIn(merged), slotsIn(full))
  t.alike(draftMergedRevokes(merged, build.keyOf(4), { nowMs: build.testNowMs }), [])
})

/** Each release names the last one before it that `completes`. */
function chain(count: number, completes: (seq: number) => boolean): readonly Statement[] {
  let completed: readonly Bytes[] = []
  return Array.from({ length: count }, (_, index) => {
    const ext = inServiceExtension({ completed, halted: [] })
    const statement = build.signRelease(
      network.id,
      build.makeRelease(network.id, { seq: index + 1, ext })
    )
    if (completes(index + 1)) completed = [build.idOfStatement(statement)]
    return statement
  })
}

test('a new node is offered the recent releases and those it may need, and gets the same digest', (t) => {
  const offered = (statements: readonly Statement[], inUse: readonly Bytes[] = []): number[] => {
    const state = stateOf(statements)
    const ids = offeredIds(state, 1, inUse).map(({ id }) => toHex(id))
    const fresh = stateOf(statements.filter((one) => ids.includes(toHex(build.idOfStatement(one)))))
    t.is(digestOf(fresh), digestOf(state))
    return fresh.releases.map(({ body }) => body.seq)
  }
  const good = chain(60, () => true)
  const idOf = (seq: number): Bytes => build.idOfStatement(good[seq - 1]!)
  t.is(offered(good).length, releasesOfferedMin)
  t.is(offered(good, [idOf(2)]).at(-1), 2, 'one that the node runs')
  const resume = build.makeControl(network.id, idOf(3), { action: 'resume', resume: 1 })
  t.is(offered([...good, build.signControl(network.id, resume)]).at(-1), 3, 'one in the digest')
  t.is(offered(chain(60, (seq) => seq <= 10)).length, 54, 'all since the last four that served')
  t.is(offered(chain(60, () => false)).length, 60, 'all, if none is known to have served')
})

const channels = (state: TrustState) => state.releases.map(({ body }) => body.channel)

test('a retired channel makes room, and its releases end in any order of arrival', (t) => {
  const release = (channel: string, seq = 1, head = build.headUnder(1, network.id)): Statement =>
    build.signRelease(network.id, build.makeRelease(network.id, { channel, seq, head }))
  const eight = Array.from({ length: 8 }, (_, n) => release(`pr-${n}`))
  const ext = [retirementExtension({ channel: 'pr-0', epoch: 1, seq: 5, nextDraw: 0 })]
  const pause = build.makeControl(network.id, build.idOfStatement(eight[0]!), { ext })
  const retirement = build.signControl(network.id, pause)
  const refusal = admit(stateOf([retirement]), release('pr-0'), build.testNowMs)
  t.ok(refusal.tag === 'refused' && refusal.isObsolete, 'its releases are no longer of use')
  const late = stateOf([...eight, retirement, release('search')])
  t.alike(channels(late), [...channels(stateOf(eight)).slice(1), 'search'])
  t.is(digestOf(stateOf([retirement, release('search'), ...eight])), digestOf(late))
  t.is(
    channels(stateOf([...eight, build.signControl(network.id, pause, [1])])).length,
    8,
    'it needs a quorum'
  )
  t.alike(channels(stateOf([retirement, release('pr-0', 5), release('pr-0', 6)])), ['pr-0'])
  const second = build.signTrust(network.id, build.makeTrust({ version: 2 }), [1, 2])
  const later = release('pr-0', 2, build.headUnder(2, build.idOfStatement(second)))
  t.alike(
    channels(stateOf([second, retirement, later])),
    ['pr-0'],
    'former signers end no later release'
  )
})

test('a trust that is about to expire is a problem of the fleet', (t) => {
  const listed = [61, 60, -1].map((days) =>
    listProblems({ channels: [], trust: { version: 1, leftMs: days * DAY } })
      .map(({ kind, severity }) => `${kind} ${severity}`)
      .join()
  )
  t.alike(listed, ['', 'trust warning', 'trust critical'])
})
