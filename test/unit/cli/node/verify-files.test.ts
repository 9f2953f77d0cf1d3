// Tests `ota-node verify` on evidence, cards, invites, certificates and release trees.
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import {
  encodeManifest,
  treeDigest,
  totalFileBytes
} from '../../../../lib/core/artifact/manifest.ts'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import { concat, fromText, toText } from '../../../../lib/core/base/bytes.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { toLine } from '../../../../lib/core/trust/z32-file.ts'
import { decodeInvite, encodeInvite } from '../../../../lib/core/records/authority/membership.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import type { EvidenceDraft } from '../../../../lib/core/records/evidence/types.ts'
import { encodeCard, encodeInviteFile } from '../../../../lib/core/records/signer-exchange.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { sign } from '../../../../lib/core/trust/keys.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { signEvidence } from '../../../../lib/core/trust/sign.ts'
import { runNodeCli, type NodeCliResult } from '../../../support/cli/node-cli.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  keyOf,
  makeArtifact,
  makeMembership,
  makeRelease,
  makeRevoke,
  nodePair,
  person,
  signRelease,
  signRevoke,
  testNowMs,
  wire
} from '../../../support/core/statements.ts'

const roles = { build: { members: [5, 6], threshold: 1 }, beacon: { members: [8], threshold: 1 } }
const network = foundNetwork({ roles })
const release = signRelease(network.id, makeRelease(network.id))

async function createHome(t: TestContext, ...statements: readonly Statement[]): Promise<string> {
  const home = await t.tmp()
  await mkdir(join(home, 'trusted'))
  for (const record of [network.first, ...statements]) {
    await writeFile(join(home, 'trusted', toZ32(idOfStatement(record))), wire(record))
  }
  return home
}

async function writeTemp(t: TestContext, bytes: Uint8Array): Promise<string> {
  const path = join(await t.tmp(), 'paper')
  await writeFile(path, bytes)
  return path
}

async function verify(path: string, home: string | null = null): Promise<NodeCliResult> {
  const homeFlags = home === null ? [] : ['--home', home]
  return await runNodeCli(['verify', path, ...homeFlags, '--json'])
}

function firstRow({ lines }: NodeCliResult): Readonly<Record<string, unknown>> | undefined {
  return lines.find(({ tag }) => tag === 'statement')?.data
}

function flipped(bytes: Uint8Array, at: number): Uint8Array {
  const copy = bytes.slice()
  const index = at < 0 ? copy.length + at : at
  copy[index] = (copy[index] ?? 0) ^ 1
  return copy
}

function draft(body: EvidenceDraft['body'], fields: Partial<EvidenceDraft> = {}): EvidenceDraft {
  const subject = idOfStatement(release).slice(0, 16)
  return { subject, stage: 0, interval: 0, seq: 1, ttlS: 3_600, body, ...fields }
}

const tsS = Math.floor(testNowMs / 1_000)

test('a brake, a beacon and an attestation need a key of their role', async (t) => {
  const home = await createHome(t, release)
  const attest = { treeDigest: idOf(1), recipe: idOf(2), environment: idOf(3) }
  const beacon = { trustVersion: 1, trustId: network.id, digest: idOf(4) }
  const drafts = [
    [5, draft({ tag: 'attest', attest })],
    [
      1,
      draft({ tag: 'brake', brake: { reason: 'other', severity: 0, evidence: idOf(6), note: '' } })
    ],
    [8, draft({ tag: 'beacon', beacon }, { subject: new Uint8Array(16) })]
  ] as const
  for (const [n, record] of drafts) {
    const { tag } = record.body
    const good = signEvidence(network.id, person(n), record, tsS).wire
    const result = await verify(await writeTemp(t, good), home)
    t.is(result.exit, 0, tag)
    t.alike(firstRow(result)?.['signers'], [`p${n}`], tag)
    const stranger = signEvidence(network.id, person(9), record, tsS).wire
    t.is((await verify(await writeTemp(t, stranger), home)).final?.code, 'BAD_KEY', tag)
    t.is(
      (await verify(await writeTemp(t, flipped(good, -1)), home)).final?.code,
      'BAD_SIGNATURE',
      tag
    )
    t.is(
      (await verify(await writeTemp(t, good))).final?.code,
      'TRUST_GAP',
      `${tag} without a trust`
    )
    const other = signEvidence(idOf(7), person(n), record, tsS).wire
    t.is((await verify(await writeTemp(t, other), home)).final?.code, 'WRONG_NETWORK', tag)
  }
})

test('a feed dump gives one row per statement or piece of evidence', async (t) => {
  const brake = draft({
    tag: 'brake',
    brake: { reason: 'outage', severity: 0, evidence: idOf(6), note: 'x' }
  })
  const blocks = [
    signEvidence(network.id, person(2), brake, tsS).wire,
    wire(release),
    wire(network.first)
  ]
  const text = `${blocks.map(toZ32).join('\n')}\n\nnonsense\n`
  const result = await verify(await writeTemp(t, fromText(text)))
  const rows = result.lines.filter(({ tag }) => tag === 'statement').map(({ data }) => data)
  t.alike(
    rows.map(({ what, code }) => [what, code]),
    [
      ['trust 1', null],
      ['release stable 1.1 "1.0.0"', null],
      ['brake', null],
      ['file', 'NOT_CANONICAL']
    ]
  )
  t.ok(String(rows[3]?.['source']).endsWith(':5'), 'the error includes the line')
  t.is(result.exit, 11)
})

test('a card must be signed by its own key', async (t) => {
  const fields = { label: 'carol', key: keyOf(3), feed: idOf(3), draw: null }
  const card = encodeCard(fields, (bytes) => sign(bytes, person(3)))
  const result = await verify(await writeTemp(t, toLine(card)))
  t.alike(
    [result.exit, firstRow(result)?.['what'], firstRow(result)?.['id']],
    [0, 'card of "carol"', toZ32(keyOf(3))]
  )
  const broken = toText(toLine(card)).replaceAll(/.{76}/g, '$&\r\n')
  const mailed = await verify(await writeTemp(t, fromText(`\ufeff${broken}`)))
  t.alike(
    mailed.lines.map(({ data }) => data['id']),
    result.lines.map(({ data }) => data['id'])
  )
  const stolen = encodeCard(fields, (bytes) => sign(bytes, person(4)))
  t.is((await verify(await writeTemp(t, toLine(stolen)))).final?.code, 'BAD_SIGNATURE')
})

function inviteFile(enroller = 4): Uint8Array {
  const canonical = encodeInvite({
    network: network.id,
    invite: nodePair(7).key,
    issuedMs: testNowMs,
    notAfterMs: 0,
    slots: 2,
    weight: 1,
    rights: 0,
    labels: [],
    enrol: keyOf(enroller),
    ext: []
  })
  const invite = decodeInvite(concat([canonical, sign(canonical, person(enroller))]))
  const seed = hash([Uint8Array.of(2, 7, 0, 0)])
  return encodeInviteFile({ invite, seed, join: { version: 1, trustId: network.id } })
}

test('an invite is checked against the enrol role and revocations', async (t) => {
  const path = await writeTemp(t, toLine(inviteFile()))
  t.is((await verify(path)).exit, 0, 'without a home, only the signature is checked')
  const home = await createHome(t)
  t.alike(firstRow(await verify(path, home))?.['signers'], ['p4'])
  const stranger = await writeTemp(t, toLine(inviteFile(9)))
  t.is((await verify(stranger, home)).final?.code, 'NOT_ELIGIBLE')
  const revoke = signRevoke(network.id, makeRevoke(network.id, nodePair(7).key))
  const result = await verify(path, await createHome(t, revoke))
  t.alike([result.exit, result.final?.code], [16, 'NOT_ELIGIBLE'])
  const cut = await writeTemp(t, toLine(inviteFile().slice(0, -1)))
  t.is((await verify(cut, home)).final?.code, 'NOT_CANONICAL')
})

test('a node certificate is verified and shows its slot', async (t) => {
  const { wire: membership } = makeMembership({ network: network.id, slot: 3, node: 1 })
  const home = await createHome(t)
  const result = await verify(await writeTemp(t, toLine(membership)), home)
  t.alike([result.exit, firstRow(result)?.['what']], [0, 'certificate of slot 3'])
  const bad = await writeTemp(t, toLine(flipped(membership, -1)))
  t.is((await verify(bad, home)).final?.code, 'BAD_SIGNATURE')
  const other = makeMembership({ network: network.id, slot: 3, node: 1, enroller: 9 })
  t.is((await verify(await writeTemp(t, toLine(other.wire)), home)).final?.code, 'NOT_ELIGIBLE')
})

test('a secret key file is rejected', async (t) => {
  const key = concat([fromText('upswell/key/1'), new Uint8Array(64)])
  const result = await verify(await writeTemp(t, toLine(key)))
  t.alike([result.exit, result.final?.code], [11, 'WRONG_TYPE'])
  t.ok(result.final?.hint?.includes('.card'))
})

/** Creates a home with `fixtures/apps/good` installed as its only release. */
async function installed(
  t: TestContext
): Promise<{ readonly home: string; readonly tree: string }> {
  const manifest = await scanTree(realDisk(), 'fixtures/apps/good')
  const artifact = {
    ...makeArtifact(),
    treeDigest: treeDigest(encodeManifest(manifest)),
    entries: manifest.entries.length,
    bytes: totalFileBytes(manifest)
  }
  const good = signRelease(network.id, makeRelease(network.id, { artifacts: [artifact] }))
  const home = await createHome(t, good)
  const tree = join(home, 'versions', toZ32(idOfStatement(good)))
  await cp('fixtures/apps/good', tree, { recursive: true })
  return { home, tree }
}

test('a version folder is matched to its release by content', async (t) => {
  const { home, tree } = await installed(t)
  const here = await verify(tree)
  t.is(here.exit, 0, 'the enclosing home is used')
  const [found] = here.final!.data['releases'] as readonly Readonly<Record<string, unknown>>[]
  t.alike([found?.['label'], found?.['platform']], ['1.0.0', 'linux-x64'])
  const elsewhere = await verify('fixtures/apps/good', home)
  t.is(elsewhere.exit, 0, 'a local build also matches')
  const text = await runNodeCli(['verify', tree])
  t.ok(
    /^ok {2}tree \w{8} {2}is release \w{8} {2}stable 1.1 "1.0.0" {2}linux-x64\n$/.test(text.stdout)
  )
})

test('a changed file, an extra file and a misnamed folder are rejected', async (t) => {
  const { home, tree } = await installed(t)
  await writeFile(join(tree, 'extra.txt'), 'x')
  const more = await verify(tree)
  t.alike([more.exit, more.final?.code], [15, 'HASH_MISMATCH'])
  t.ok(more.final?.message?.includes('for which it is named'))
  const second = await installed(t)
  await writeFile(join(second.tree, 'server.js'), 'process.exit(1)\n')
  t.is((await verify(second.tree)).final?.code, 'HASH_MISMATCH')
  const renamed = join(home, 'versions', toZ32(idOf(5)))
  await cp('fixtures/apps/good', renamed, { recursive: true })
  t.is((await verify(renamed)).final?.code, 'HASH_MISMATCH', 'the tree of another release')
  const crashing = await verify('fixtures/apps/crashing', home)
  t.ok(crashing.final?.message?.includes('that of any of the 1 trees known here'))
})

test('an invalid path is BAD_TREE, and verifying a tree needs a home', async (t) => {
  const { home, tree } = await installed(t)
  await mkdir(join(tree, 'aux'))
  await writeFile(join(tree, 'aux', 'bad\nname'), 'x')
  const bad = await verify(tree, home)
  t.alike([bad.exit, bad.final?.code], [15, 'BAD_TREE'])
  const alone = await verify('fixtures/apps/good')
  t.alike([alone.exit, alone.final?.code], [2, 'USAGE'])
})
