import test from 'brittle'
import { EXIT } from '../../../lib/core/base/error-codes.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import { fuzz, targets } from './run.ts'
import { findAdmissionViolation } from './oracle.ts'
import { network, samples, startStates } from './corpus.ts'
import { emptyTrustState } from '../../../lib/core/trust/state/derive-state.ts'

/** A short run. `npm run suite -- trust --seed X` does 100,000. */
const runs = 3_000
/** The long run requires 25 codes; a short one may miss the rarest. */
const codesMin = 22

test('3,000 mutated inputs cause no crash or wrong acceptance', async (t) => {
  const report = await fuzz({ seed: 'npm test', runs })
  for (const { run, target, what, why, hex } of report.failures) {
    t.fail(`run ${run}, ${target}, ${what}: ${why}; bytes ${hex}`)
  }
  t.is(report.failures.length, 0)
  t.is(report.byTarget.size, targets.length, 'every target ran')
  const codes = [...report.refusals.keys()]
  t.ok(codes.length >= codesMin, `${codes.length} codes: ${codes.toSorted().join(' ')}`)
  for (const code of codes) t.ok(code in EXIT, code)
  t.ok(report.lawful > 0, 'some changes leave a statement with its quorum')
})

test('runs are determined by their seed', async (t) => {
  const first = await fuzz({ seed: 'x', runs: 200 })
  const again = await fuzz({ seed: 'x', runs: 200 })
  const other = await fuzz({ seed: 'y', runs: 200 })
  t.is(again.digest, first.digest)
  t.unlike(other.digest, first.digest)
})

test('the oracle detects a missing signature', (t) => {
  const { trustState } = startStates.find(({ name }) => name === 'trust 1 and its life')!
  const nothing = emptyTrustState(network.id)
  t.is(findAdmissionViolation(nothing, trustState), null, 'a valid history passes')
  for (const { tag } of [...trustState.held.values()].map(({ parsed }) => parsed)) {
    const short = withFewer(trustState, tag)
    t.ok(findAdmissionViolation(nothing, short), `a ${tag} with one signature too few`)
  }
  t.is(samples.length, 22)
})

/** Removes a signature from one statement of the given kind. */
function withFewer(trustState: TrustState, tag: string): TrustState {
  const [hex, held] = [...trustState.held].find(([, { parsed }]) => parsed.tag === tag)!
  const { statement } = held.parsed.known
  const entries = statement.entries.slice(1)
  const known = { ...held.parsed.known, statement: { ...statement, entries } }
  const any = { ...held.parsed, known } as typeof held.parsed
  const items = new Map([...trustState.held, [hex, { ...held, parsed: any }]])
  const trusts = tag === 'trust' ? [known as never] : trustState.trusts
  return { ...trustState, held: items, trusts, trust: trusts.at(-1) ?? null }
}
