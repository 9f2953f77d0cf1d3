/** Checks the wire formats against the committed vectors in fixtures/records. */
import test, { type TestContext } from 'brittle'
import { concat, fromHex, toHex } from '../../../../lib/core/base/bytes.ts'
import {
  hasUnknownCritical,
  decodeBody,
  encodeBody
} from '../../../../lib/core/records/authority/statement-body.ts'
import { decodeEntry } from '../../../../lib/core/records/authority/signature-entries.ts'
import {
  decodeCertificate,
  decodeInvite,
  decodeMembership
} from '../../../../lib/core/records/authority/membership.ts'
import {
  decodeStatement,
  encodeCanonical
} from '../../../../lib/core/records/authority/statement.ts'
import { decodeEvidence, decodeEvidenceBy } from '../../../../lib/core/records/evidence/envelope.ts'
import {
  cardCanonical,
  decodeAnswer,
  decodeCard,
  decodeInviteFile,
  decodeRequest
} from '../../../../lib/core/records/signer-exchange.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { plain } from '../../../support/core/records/bytes.ts'
import {
  certificate,
  evidence,
  invite,
  tsS
} from '../../../support/core/records/evidence-samples.ts'
import {
  encodeSamples,
  entries,
  goldenFiles,
  goldens,
  signer
} from '../../../support/core/records/goldens.ts'
import { laxTrust } from '../../../support/core/records/unchecked-encoder.ts'
import { refusals } from '../../../support/core/records/invalid-vectors.ts'
import {
  bodies,
  filled,
  firstTrust,
  network,
  noNetwork
} from '../../../support/core/records/samples.ts'

const same = (t: TestContext, a: unknown, b: unknown, message?: string): void =>
  t.alike(plain(a), plain(b), message)

const findGolden = (file: (typeof goldenFiles)[number], name: string) => {
  const found = goldens(file).find((golden) => golden.name === name)
  if (found === undefined) throw new Error(`no golden "${name}" in ${file}`)
  return { ...found, bytes: fromHex(found.hex) }
}

test('every sample encodes to its committed bytes', (t) => {
  let compared = 0
  for (const file of goldenFiles) {
    const samples = encodeSamples(file)
    same(t, goldens(file), samples, `${file}: a difference is a wire change`)
    compared += samples.length
  }
  same(t, goldens('refused'), refusals(), 'must-fail vectors')
  t.comment(`${compared} goldens, ${refusals().length} must-fail vectors compared`)
  t.ok(compared >= 34)
})

test('every golden statement reads back as its sample, with both signatures', (t) => {
  for (const [name, body] of Object.entries(bodies)) {
    const { bytes, id } = findGolden('statements', name)
    const statement = decodeStatement(bytes)
    same(t, decodeBody(statement), body, name)
    t.is(toHex(hash([statement.canonical])), id, `${name}: id`)
    same(t, statement.entries, entries)
    t.absent(hasUnknownCritical(decodeBody(statement)), `${name}: nothing critical in it`)
  }
  t.is(decodeEntry(entries[0]!)?.proof, null)
  t.is(decodeEntry(entries[1]!)?.proof?.byteLength, 416)
})

test('the first trust has the published size and network id', (t) => {
  const { type, bytes } = encodeBody({ tag: 'trust', trust: firstTrust })
  const canonical = encodeCanonical(noNetwork, type, bytes)
  t.is(canonical.byteLength, 471)
  t.is(toHex(hash([canonical])), '26013e5216b8aa28bd2b3cbaaa577236cacad8b872dfc1fea8c1f623c046c92e')
  same(t, laxTrust(firstTrust), bytes, 'a second hand-written encoder agrees')
})

test('enrol and outcome have the published bodies and ids', (t) => {
  const enrol = findGolden('evidence', 'enrol')
  t.is(toHex(enrol.bytes.subarray(-68, -64)), '01010000')
  t.is(enrol.id, '69b2cd75546401f0f13af60f8979697cabb343ccfc812d2b1e3545f1e36b35bd')
  const outcome = findGolden('evidence', 'outcome')
  t.is(toHex(outcome.bytes.subarray(-72, -64)), '0101000000000000')
  t.is(outcome.id, '7edecc03823937929dfb359252edd3ec69bf78439b885522ab664bd5883012ba')
})

test('every golden evidence has the published size and reads back in both wire forms', (t) => {
  for (const [name, { draft, bytes }] of Object.entries(evidence)) {
    const golden = findGolden('evidence', name)
    t.is(golden.bytes.byteLength, bytes, `${name}: size`)
    const read = decodeEvidence(golden.bytes, network)
    const { subject, stage, interval, seq, ttlS, body } = read
    same(t, { subject, stage, interval, seq, ttlS, body }, draft, name)
    same(t, [read.network, read.signer, read.tsS], [network, signer, tsS])
    same(t, [read.wire, read.signature], [golden.bytes, filled(0x18, 64)])
    t.is(toHex(hash([read.canonical])), golden.id, `${name}: id`)
    const short = fromHex(golden.short ?? '')
    t.is(short.byteLength, bytes - 24, `${name}: 24 bytes less`)
    const known = decodeEvidenceBy(short, network, (ref) => (ref[0] === 0x19 ? signer : null))
    same(t, known, read, `${name}: the short form says the same`)
  }
})

test('short-form evidence with an unknown certificate decodes to null', async (t) => {
  const short = fromHex(findGolden('evidence', 'enrol').short ?? '')
  t.is(
    decodeEvidenceBy(short, network, () => null),
    null
  )
  await t.exception(() => decodeEvidence(short, network), { code: 'UNSUPPORTED' })
})

test('invite and certificate read back alone and together, and fit 1,024 bytes', (t) => {
  const first = decodeInvite(findGolden('membership', 'invite').bytes)
  const second = decodeCertificate(findGolden('membership', 'certificate').bytes)
  const together = findGolden('membership', 'membership').bytes
  const { signature: a, canonical: c, ...inviteFields } = first
  const { signature: b, canonical: d, ...certificateFields } = second
  same(t, inviteFields, invite)
  same(t, certificateFields, certificate)
  same(t, concat([c, a, d, b]), together)
  same(t, decodeMembership(together, network), {
    invite: first,
    certificate: second,
    wire: together
  })
  t.is(together[0], 0x75, 'distinguished from evidence by its first byte')
  t.is(toHex(hash([d])), findGolden('membership', 'certificate').id, 'id of the certificate')
})

test('request, answer, card and invite file read back', (t) => {
  const request = decodeRequest(findGolden('people', 'request').bytes)
  same(t, decodeBody(request), bodies['control, pause'])
  same(t, request.entries, entries)
  const answer = decodeAnswer(findGolden('people', 'answer').bytes)
  same(t, answer, { statement: filled(0x21), entry: entries[1] })
  const card = decodeCard(findGolden('people', 'card').bytes)
  const signature = filled(0x1c, 64)
  same(t, card, { label: 'a', key: filled(5), feed: filled(9), draw: null, signature })
  same(t, concat([cardCanonical(card), signature]), findGolden('people', 'card').bytes)
  const drawSigner = decodeCard(findGolden('people', 'card, draw signer').bytes)
  same(t, drawSigner.draw, { root: filled(0x50), first: 4_096 })
  const file = decodeInviteFile(findGolden('people', 'invite file').bytes)
  same(t, file.invite, decodeInvite(findGolden('membership', 'invite').bytes))
  same(t, [file.seed, file.join], [filled(0x22), { version: 3, trustId: filled(0x33) }])
})
