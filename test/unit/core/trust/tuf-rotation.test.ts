import test from 'brittle'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeRelease,
  makeTrust,
  signRelease,
  signTrust,
  testNowMs
} from '../../../support/core/statements.ts'

// Rotation cases from the TUF conformance suite, written `[keys]threshold:signers` per version.
// Omitted keys are unchanged. Key n is signer n + 1. Version 1 is signed by all its keys.
const accepted = [
  '[1]1:1 [2]1:2,1 [2]1:2',
  '[1]1:1,3,4 [2]1:2,1,3,4 [2]1:2,3,4',
  '[0-4]3:0,2,4 3:0,4,1 3:0,1,3 3:0,1,3',
  '[0-4]3:0,2,4 [0,1,3,4,5]3:0,4,1',
  '[0-4]3:0,2,4 [0,1,3,4,5]3:0,2,4,5 3:0,4,5',
  '[0-4]3:0,2,4 [5-9]3:0,2,4,5,6,7 3:5,6,7',
  '[1-3]1:1 [1-3]2:1,2',
  '[1-3]2:1,2 [1-3]1:1,2 1:1',
  '[1]1:1 [1,2]2:1,2'
]
const refused = [
  '[1]1:1 [2]1:2,3,4',
  '[1]1:1 [2]1:1,3,4',
  '[0-4]3:0,2,4 [0,1,3,4,5]3:0,2,4',
  '[0-4]3:0,2,4 [0,1,3,4,5]3:0,4,5',
  '[1-3]1:1 [1-3]2:2',
  '[1-3]2:1,2 [1-3]1:1'
]
const releasesAccepted = [
  '[2]1:2',
  '[1]1:3,1,4',
  '[0-4]3:0,2,4',
  '[0-4]3:0,4,1',
  '[0-4]3:0,1,3',
  '[0-4]3:1,2,3',
  '[0-4]3:2,3,4'
]
const releasesRefused = ['[2]1:1,3,4', '[0,1,3,4,5]3:0,2,4', '[0,1,3,4,5]3:0,4']

interface Step {
  readonly keys: readonly number[]
  readonly threshold: number
  readonly signers: readonly number[]
}

for (const text of accepted) {
  test(`TUF root rotation ${text}: the last one is adopted`, (t) => {
    t.is(versionAfter(text), steps(text).length)
  })
}

for (const text of refused) {
  test(`TUF root rotation ${text}: the previous one is retained`, (t) => {
    t.is(versionAfter(text), steps(text).length - 1)
  })
}

for (const text of releasesAccepted) {
  test(`TUF role rotation ${text}: its release is admitted`, (t) => {
    t.ok(admitsRelease(text))
  })
}

for (const text of releasesRefused) {
  test(`TUF role rotation ${text}: its release is not admitted`, (t) => {
    t.absent(admitsRelease(text))
  })
}

test('there are fifteen distinct root cases and ten role cases', (t) => {
  t.is(new Set([...accepted, ...refused]).size, 15)
  t.is(new Set([...releasesAccepted, ...releasesRefused]).size, 10)
})

/** Applies a case and returns the final trust version. */
function versionAfter(text: string): number {
  const [first, ...later] = steps(text)
  const network = foundNetwork({
    roles: { root: { members: first!.keys, threshold: first!.threshold } }
  })
  let trustState = taken(emptyTrustState(network.id), network.first)
  for (const [index, { keys, threshold, signers }] of later.entries()) {
    const roles = { root: { members: keys, threshold } }
    const next = makeTrust({ version: index + 2, roles })
    trustState = taken(trustState, signTrust(network.id, next, signers))
  }
  return trustState.trust?.body.version ?? 0
}

/** Whether a release is admitted after rotating the release role as the case describes. */
function admitsRelease(text: string): boolean {
  const { keys, threshold, signers } = steps(text)[0]!
  const network = foundNetwork()
  const next = makeTrust({ version: 2, roles: { release: { members: keys, threshold } } })
  const second = signTrust(network.id, next, [1, 2])
  const head = headUnder(2, idOfStatement(second))
  const release = signRelease(network.id, makeRelease(network.id, { head }), signers)
  const before = taken(taken(emptyTrustState(network.id), network.first), second)
  return taken(before, release).releases.length === 1
}

function taken(trustState: TrustState, statement: Statement): TrustState {
  const verdict = admit(trustState, statement, testNowMs)
  if (isOtaError(verdict)) throw verdict
  return 'trustState' in verdict && verdict.trustState !== null ? verdict.trustState : trustState
}

function steps(text: string): readonly Step[] {
  let keys: readonly number[] = []
  return text.split(' ').map((part) => {
    const match = /^(?:\[([^\]]+)\])?(\d+):(.*)$/.exec(part)!
    if (match[1] !== undefined) keys = numbers(match[1])
    return { keys, threshold: Number(match[2]), signers: numbers(match[3]!) }
  })
}

/** Parses `0,2,4` or `5-9` into signer numbers. */
function numbers(text: string): readonly number[] {
  return text.split(',').flatMap((part) => {
    const [from = 0, to = from] = part.split('-').map(Number)
    return Array.from({ length: to - from + 1 }, (_, index) => from + index + 1)
  })
}
