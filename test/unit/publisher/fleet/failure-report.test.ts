// Tests the format, encryption and display of a node's failures.
import test from 'brittle'
import { HELLO_FEATURE } from '../../../../lib/core/records/frames/hello.ts'
import { alloc, fromHex, fromText, toHex } from '../../../../lib/core/base/bytes.ts'
import { failureData, failureLines } from '../../../../lib/cli/publish/output/failures.ts'
import { sharesFailures } from '../../../../lib/daemon/status/publish-status.ts'
import {
  proveFeedKey,
  proveReaderKey,
  verifySignerProof
} from '../../../../lib/net/gossip/signer-proof.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { openFailures } from '../../../../lib/publisher/fleet/fetch-failures.ts'
import { privacyExtension } from '../../../../lib/core/records/authority/privacy.ts'
import {
  decodeFailureReport,
  encodeFailureReport,
  failureReportBytesMax
} from '../../../../lib/core/records/failure-report.ts'
import { failureSigningInput } from '../../../../lib/core/records/frames/failures.ts'
import { keyPairFromSeed } from '../../../../lib/core/trust/keys.ts'
import { boxPairOf } from '../../../../lib/core/trust/private/box.ts'
import { sealToSigners } from '../../../../lib/core/trust/private/readers.ts'
import { refusalOf } from '../../../support/error-code.ts'
import { sampleFailure } from '../../../support/core/records/failure-samples.ts'
import { trustStateWith } from '../../../support/core/role-evidence.ts'
import { foundNetwork, makeTrust, person } from '../../../support/core/statements.ts'

const fill = (size: number, byte: number) => alloc(size).fill(byte)
const node = fill(32, 1)

test('a report and the bytes that a node signs match their test vectors', (t) => {
  const vector = [
    `${'01'.repeat(32)} 01 ${'02'.repeat(32)} fde803`,
    '03 617070  06 657869742033  01 03 353030  01 01 61 01 62',
    '01  05 474554202f  28 00 01 fdd007  1e 1e 00',
    '05 626f6f6d0a  00'
  ]
    .join('')
    .replaceAll(' ', '')
  t.is(toHex(encodeFailureReport({ node, failures: [sampleFailure] })), vector)
  t.is(toHex(encodeFailureReport(decodeFailureReport(fromHex(vector)))), vector)
  const input = failureSigningInput(fill(32, 9), { id: fill(16, 3), node, sealed: fill(2, 4) })
  const fields = `${'09'.repeat(32)}${'03'.repeat(16)}${'01'.repeat(32)}01020404`
  t.is(toHex(input), toHex(fromText('upswell/failures/1')) + fields)
})

test('signer proofs match their test vectors and hold in one direction only', (t) => {
  const [signer, swarm] = [keyPairFromSeed(fill(32, 1)), keyPairFromSeed(fill(32, 2))]
  const link = { key: swarm.key, linkKey: fill(32, 3), outbound: true }
  const proofs = [proveFeedKey(link, signer), proveReaderKey(link, boxPairOf(signer))]
  t.alike(
    proofs.map(({ proof }) => toHex(proof)),
    [
      '896808885c12d4d1b73b8e4b46ecf5048c4cae2995cc4d9136141622f1d91e99e5d57c6a4e4a36df0ba806ff44a537ff9fa8ce9d3c83f89c118fb68301113f0d',
      '022449c24a976df915788ab8dc9842ba9f9b8bc78124f26f863ee9b80f0aece51a47e0da4f8dd1b54e7eda8e4c184cda05cbdb906209329e13f617370f0fadf92af6b3fe823e'
    ]
  )
  for (const proof of proofs) {
    t.ok(verifySignerProof({ ...link, outbound: false }, proof, swarm))
    t.absent(verifySignerProof(link, proof, swarm))
    t.absent(verifySignerProof({ ...link, outbound: false, linkKey: fill(32, 4) }, proof, swarm))
  }
})

test('with a peer that understands it, a reader proof takes its whole nonce from the connection', (t) => {
  const [signer, swarm] = [keyPairFromSeed(fill(32, 1)), keyPairFromSeed(fill(32, 2))]
  const hello = { features: HELLO_FEATURE.longNonce }
  const link = { key: swarm.key, linkKey: fill(32, 3), outbound: true, hello }
  const proof = proveReaderKey(link, boxPairOf(signer))
  t.is(
    toHex(proof.proof),
    '9672bc90a032d95ef7ce3c658d14a6ad6108e0d21c193fcd0bca5f800270a2701e48b602e37c544ac12eb7d7fb8aa9b5a4a7b561f379ccd6a587d0c7cd58bdfc08c6ac08c689'
  )
  t.ok(verifySignerProof({ ...link, outbound: false }, proof, swarm))
  t.absent(verifySignerProof({ ...link, outbound: false, hello: null }, proof, swarm))
  // After its 16-byte tag, each box starts with the same text, so equal bytes mean an equal nonce.
  const start = (changed: number): string => {
    const linkKey = link.linkKey.with(changed, 9)
    return toHex(proveReaderKey({ ...link, linkKey }, boxPairOf(signer)).proof.subarray(16, 32))
  }
  t.is(new Set([3, 4, 23, 31].map(start)).size, 4)
})

test('a report keeps the newest failures and the end of their output', (t) => {
  const long = `${'€'.repeat(9_000)}\ud800the end`
  const routes = Array.from({ length: 10 }, () => ({ ...sampleFailure.routes[0]!, name: long }))
  const failures = Array.from({ length: 32 }, (_, atMs) => ({
    ...sampleFailure,
    atMs,
    routes,
    message: long,
    output: long
  }))
  const bytes = encodeFailureReport({ node, failures })
  t.ok(bytes.byteLength <= failureReportBytesMax)
  const kept = decodeFailureReport(bytes).failures
  t.alike(
    kept.map(({ atMs }) => atMs),
    [0, 1]
  )
  t.ok(/^€+\ufffdthe end$/.test(kept[0]!.output))
})

test('only a signer can open a report, and only as that of its author', (t) => {
  const trust = makeTrust({ roles: { brake: { members: [9], threshold: 1 } } })
  const report = encodeFailureReport({ node, failures: [sampleFailure] })
  const sealed = sealToSigners(trust, report, realRandom())
  const open = (signer: number, author = node, bytes = sealed) =>
    refusalOf(() => openFailures(author, bytes, boxPairOf(person(signer))))
  t.absent(toHex(sealed).includes(toHex(fromText('boom'))))
  t.alike([open(1), open(3), open(9)], [null, null, 'NO_KEY'])
  t.is(open(1, fill(32, 7)), 'BAD_SIGNATURE')
  t.is(open(1, node, sealed.with(sealed.length - 1, sealed.at(-1)! ^ 1)), 'NO_KEY')
})

test("a node's text cannot control the terminal or pass for Upswell's own lines", (t) => {
  const text = 'a\u001b]52;c;eA==\u0007\u001b[2J\u009b1m\u202e\u2028\rota-publish: error: b\nc'
  const failure = {
    ...sampleFailure,
    source: text,
    message: text,
    probe: text,
    output: text,
    fault: { text, remedy: text },
    routes: [{ ...sampleFailure.routes[0]!, name: text }]
  }
  const lines = failureLines(failure, trustStateWith(foundNetwork()), 0)
  const unsafe = /[\p{Cc}\p{Cf}\p{Zl}]/u
  t.absent(lines.some((line) => unsafe.test(line)))
  t.ok(lines.slice(1).every((line) => /^ {2}(route|host fault:|remedy:|probe:|\|) /.test(line)))
  t.absent(unsafe.test(JSON.stringify(failureData(failure))))
})

test('failures are shared by default only in a private network', (t) => {
  const trusts = [makeTrust(), makeTrust({ ext: [privacyExtension([])] })]
  const shares = (policy: Parameters<typeof sharesFailures>[0]) =>
    trusts.map((trust) => sharesFailures(policy, trust))
  t.alike(shares({ shareFailures: 'auto', status: 'on' }), [false, true])
  t.alike(shares({ shareFailures: 'auto', status: 'anonymous' }), [false, false])
  t.alike(shares({ shareFailures: 'on', status: 'anonymous' }), [true, true])
  t.alike(shares({ shareFailures: 'off', status: 'on' }), [false, false])
})
