import test from 'brittle'
import { alloc, concat, fromText, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import {
  foundNetwork,
  idOfStatement,
  makeControl,
  makeRelease,
  makeRevoke,
  nodePair,
  signControl,
  signRelease,
  signRevoke
} from '../../../support/core/statements.ts'
import { applyStatement } from '../../../support/core/role-evidence.ts'

const network = foundNetwork()
const empty = emptyTrustState(network.id)

function after(...statements: readonly Statement[]): TrustState {
  return statements.reduce(applyStatement, empty)
}

/** An independent implementation of the authority digest. */
function referenceDigest(
  trust: Bytes,
  channels: readonly [string, Bytes][],
  live: readonly Bytes[]
): string {
  const parts = [fromText('upswell/authority/1'), network.id, trust, Uint8Array.of(channels.length)]
  for (const [name, id] of channels) parts.push(Uint8Array.of(name.length), fromText(name), id)
  parts.push(Uint8Array.of(live.length, 0, 0, 0), ...live)
  return toHex(hash([concat(parts)]))
}

test('the authority digest matches its specification', (t) => {
  t.is(toHex(authorityDigest(empty)), referenceDigest(alloc(32), [], []))
  t.is(toHex(authorityDigest(after(network.first))), referenceDigest(network.id, [], []))
  const stable = signRelease(network.id, makeRelease(network.id))
  const newer = signRelease(network.id, makeRelease(network.id, { seq: 2 }))
  const beta = signRelease(network.id, makeRelease(network.id, { channel: 'beta' }))
  const pause = signControl(network.id, makeControl(network.id, idOfStatement(newer)))
  const revoke = signRevoke(network.id, makeRevoke(network.id, nodePair(1).key))
  const live = [pause, revoke].map(idOfStatement).toSorted((a, b) => (toHex(a) < toHex(b) ? -1 : 1))
  t.is(
    toHex(authorityDigest(after(network.first, stable, newer, beta, pause, revoke))),
    referenceDigest(
      network.id,
      [
        ['beta', idOfStatement(beta)],
        ['stable', idOfStatement(newer)]
      ],
      live
    )
  )
})

test('conflicting releases contribute one combined hash', (t) => {
  const pair = ['a', 'b', 'c'].map((notes) =>
    signRelease(network.id, makeRelease(network.id, { notes }))
  )
  const ids = pair.map(idOfStatement).toSorted((a, b) => (toHex(a) < toHex(b) ? -1 : 1))
  const both = hash([ids[0]!, ids[1]!])
  t.is(
    toHex(authorityDigest(after(network.first, ...pair))),
    referenceDigest(network.id, [['stable', both]], [])
  )
})

test('pending and lifted statements do not affect the digest', (t) => {
  const base = authorityDigest(after(network.first))
  const short = signRelease(network.id, makeRelease(network.id), [1])
  t.alike(authorityDigest(after(network.first, short)), base)
  const release = signRelease(network.id, makeRelease(network.id))
  const id = idOfStatement(release)
  const pause = signControl(network.id, makeControl(network.id, id))
  const lifts = [idOfStatement(pause)]
  const resume = signControl(
    network.id,
    makeControl(network.id, id, { action: 'resume', resume: 1, lifts })
  )
  t.alike(
    authorityDigest(after(network.first, release, pause, resume)),
    authorityDigest(after(network.first, release, resume))
  )
})
