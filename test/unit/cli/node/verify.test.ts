// Tests `ota-node verify` on statements. It works offline, gives a verdict per record, exits with
// the first failure's code and writes nothing.
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { readJsonGoldens } from '../../../support/cli/goldens.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { encodeAnswer, encodeRequest } from '../../../../lib/core/records/signer-exchange.ts'
import { toLine } from '../../../../lib/core/trust/z32-file.ts'
import { formatJoin } from '../../../../lib/core/trust/join-string.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { runNodeCli, type NodeCliResult } from '../../../support/cli/node-cli.ts'
import {
  entryOf,
  foundNetwork,
  headUnder,
  idOfStatement,
  makeControl,
  makeRelease,
  makeTrust,
  signControl,
  signRelease,
  signTrust,
  unsigned,
  wire
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const second = signTrust(network.id, makeTrust({ version: 2 }), [1, 2, 3])
const release = signRelease(network.id, makeRelease(network.id))
const pause = signControl(network.id, makeControl(network.id, idOfStatement(release)))
const validChain = [network.first, second, release, pause]

/** A folder with these files, written in the order given. */
async function createFolder(
  t: TestContext,
  files: Readonly<Record<string, Uint8Array | Statement | string>>
): Promise<string> {
  const folder = await t.tmp()
  for (const [name, content] of Object.entries(files)) {
    await mkdir(join(folder, name, '..'), { recursive: true })
    const isRaw = typeof content === 'string' || content instanceof Uint8Array
    await writeFile(join(folder, name), isRaw ? content : wire(content))
  }
  return folder
}

/** Creates a home with each statement stored under its id. */
async function createHome(t: TestContext, statements: readonly Statement[]): Promise<string> {
  const named = statements.map(
    (statement) => [`trusted/${toZ32(idOfStatement(statement))}`, statement] as const
  )
  return await createFolder(t, Object.fromEntries(named))
}

function rowsOf({ lines }: NodeCliResult): readonly (readonly [string, string | null])[] {
  return lines
    .filter(({ tag }) => tag === 'statement')
    .map(({ data }) => [String(data['what']), data['code'] as string | null] as const)
}

test('a folder is verified in trust order, regardless of file names', async (t) => {
  const names = ['a', 'b', 'c', 'd']
  for (const order of [validChain, validChain.toReversed()]) {
    const files = Object.fromEntries(order.map((statement, at) => [names[at]!, statement]))
    const result = await runNodeCli(['verify', await createFolder(t, files), '--json'])
    t.is(result.exit, 0)
    t.alike(rowsOf(result), [
      ['trust 1', null],
      ['trust 2', null],
      ['release stable 1.1 "1.0.0"', null],
      [`pause of ${toZ32(idOfStatement(release)).slice(0, 8)}`, null]
    ])
    const { data } = result.lines.find(({ tag }) => tag === 'verify')!
    t.is(data['network'], toZ32(network.id), 'the first trust determines the network')
    t.is(data['join'], formatJoin(network.id, { version: 2, id: idOfStatement(second) }))
  }
})

test('the text output has one line per record, with its signers', async (t) => {
  const result = await runNodeCli(['verify', await createHome(t, validChain)])
  t.is(result.exit, 0)
  const lines = result.stdout.trim().split('\n')
  t.is(lines.length, 5)
  t.ok(/^ok {2}trust 1 .* 3 of 2 \(p1, p\d, p\d\)/.test(lines[0]!), lines[0])
  t.ok(/^ok {2}release stable 1.1 "1.0.0" .* 2 of 2 \(p1, p2\)/.test(lines[2]!), lines[2])
  t.ok(
    lines[4]!.startsWith(`4 records, 0 refused  network ${toZ32(network.id).slice(0, 8)} "demo"`)
  )
})

test('the exit code is that of the first invalid record', async (t) => {
  const lone = signRelease(network.id, makeRelease(network.id, { seq: 2 }), [1])
  const other = foundNetwork({ name: 'other' })
  const otherRelease = signRelease(other.id, makeRelease(other.id, { seq: 3 }))
  const folder = await createFolder(t, {
    a: otherRelease,
    b: lone,
    c: network.first,
    d: 'no paper'
  })
  const result = await runNodeCli(['verify', folder, '--network', toZ32(network.id), '--json'])
  t.alike(rowsOf(result), [
    ['trust 1', null],
    ['release stable 1.2 "1.0.0"', 'THRESHOLD_NOT_MET'],
    ['release stable 1.3 "1.0.0"', 'WRONG_NETWORK'],
    ['file', 'NOT_CANONICAL']
  ])
  t.is(result.exit, 10)
  t.is(result.final?.code, 'THRESHOLD_NOT_MET')
  const [row] = result.lines.filter(({ data }) => data['code'] === 'THRESHOLD_NOT_MET')
  t.alike([row?.data['have'], row?.data['need'], row?.data['verdict']], [1, 2, 'pending'])
})

test('a request is verified together with the answers in its folder', async (t) => {
  const bare = unsigned(network.id, { tag: 'release', release: makeRelease(network.id) })
  const request = toLine(encodeRequest(bare))
  const id = idOfStatement(bare)
  const answerOf = (n: number) => toLine(encodeAnswer({ statement: id, entry: entryOf(bare, n) }))
  const base = { t1: network.first, 'r1.req': request, 'r1.a.sig': answerOf(1) }
  const short = await runNodeCli(['verify', await createFolder(t, base), '--json'])
  t.alike([short.exit, short.final?.code], [10, 'THRESHOLD_NOT_MET'])
  const folder = await createFolder(t, { ...base, 'r1.b.sig': answerOf(2) })
  const both = await runNodeCli(['verify', folder, '--json'])
  t.is(both.exit, 0)
  t.alike(
    rowsOf(both).map(([what]) => what),
    [
      'trust 1',
      'release stable 1.1 "1.0.0"',
      ...Array(2).fill(`answer to ${toZ32(id).slice(0, 8)}`)
    ]
  )
  const unknown = await createFolder(t, { ...base, 'r1.b.sig': answerOf(9) })
  const refused = await runNodeCli(['verify', unknown, '--json'])
  t.alike(rowsOf(refused).at(-1)?.[1], 'BAD_KEY', 'a key that no trust lists')
  const alone = await runNodeCli(['verify', join(folder, 'r1.a.sig'), '--json'])
  t.alike([alone.exit, alone.final?.code], [11, 'WRONG_TYPE'])
  t.ok(alone.final?.hint?.includes('the request'))
})

test('an answer whose signature covers other bytes is rejected', async (t) => {
  const bare = unsigned(network.id, { tag: 'release', release: makeRelease(network.id) })
  const other = unsigned(network.id, {
    tag: 'release',
    release: makeRelease(network.id, { seq: 7 })
  })
  const crossed = encodeAnswer({ statement: idOfStatement(bare), entry: entryOf(other, 1) })
  const folder = await createFolder(t, {
    t1: network.first,
    'r1.req': toLine(encodeRequest(bare)),
    'r1.a.sig': toLine(crossed)
  })
  const result = await runNodeCli(['verify', folder, '--json'])
  t.alike(rowsOf(result).at(-1), [
    `answer to ${toZ32(idOfStatement(bare)).slice(0, 8)}`,
    'BAD_SIGNATURE'
  ])
})

test('a single statement needs a trust to verify against', async (t) => {
  const folder = await createFolder(t, {
    'r1.req': toLine(encodeRequest(release)),
    t1: network.first
  })
  const file = join(folder, 'r1.req')
  const alone = await runNodeCli(['verify', file, '--json'])
  t.alike([alone.exit, alone.final?.code], [12, 'TRUST_GAP'])
  t.ok(alone.final?.hint?.includes('--home DIR'))
  const home = await createHome(t, [network.first])
  t.is((await runNodeCli(['verify', file, '--home', home])).exit, 0)
  const env = { XDG_STATE_HOME: await t.tmp(), XDG_CONFIG_HOME: '/nowhere' }
  await mkdir(join(env.XDG_STATE_HOME, 'upswell', 'node', 'trusted'), { recursive: true })
  const name = `upswell/node/trusted/${toZ32(network.id)}`
  await writeFile(join(env.XDG_STATE_HOME, name), wire(network.first))
  t.is((await runNodeCli(['verify', file], env)).exit, 0, 'the default home is used')
  t.is((await runNodeCli(['verify', join(folder, 't1')])).exit, 0, 'a first trust is self-signed')
  const empty = await runNodeCli(['verify', file, '--home', await t.tmp(), '--json'])
  t.alike([empty.exit, empty.final?.code], [2, 'USAGE'])
})

test('S25 S93 a join string pins the network and the checkpoint', async (t) => {
  const folder = await createHome(t, validChain)
  const other = foundNetwork({ name: 'other' })
  const unknown = await runNodeCli(['verify', folder, '--network', toZ32(other.id), '--json'])
  t.is(unknown.exit, 12)
  t.is(rowsOf(unknown)[0]?.[1], 'BOOTSTRAP_MISMATCH')
  const at2 = formatJoin(network.id, { version: 2, id: idOfStatement(second) })
  t.is((await runNodeCli(['verify', folder, '--network', at2])).exit, 0)
  const rival = signTrust(network.id, makeTrust({ version: 2, issuedMs: 1 }), [1, 2, 3])
  const rivalJoin = formatJoin(network.id, { version: 2, id: idOfStatement(rival) })
  const both = await createHome(t, [...validChain, rival])
  const result = await runNodeCli(['verify', both, '--network', rivalJoin, '--json'])
  t.is(result.exit, 12)
  t.ok(rowsOf(result).some(([what, code]) => what === 'trust 2' && code === 'BELOW_CHECKPOINT'))
  const mixed = await runNodeCli(['verify', folder, '--network', toZ32(other.id), '--home', folder])
  t.is(mixed.exit, 11, 'a home of another network')
  t.ok(mixed.stderr.includes('another network'))
})

test('S17 conflicting trusts fail with TRUST_FORK', async (t) => {
  const rival = signTrust(network.id, makeTrust({ version: 2, issuedMs: 1 }), [1, 2, 3])
  const result = await runNodeCli(['verify', await createHome(t, [...validChain, rival]), '--json'])
  t.is(result.exit, 12)
  t.is(result.final?.code, 'TRUST_FORK')
})

test('S42 two releases with one number are refused together', async (t) => {
  const twin = signRelease(network.id, makeRelease(network.id, { notes: 'twin' }))
  const result = await runNodeCli([
    'verify',
    await createHome(t, [network.first, release, twin]),
    '--json'
  ])
  t.is(result.exit, 12)
  t.alike(
    rowsOf(result).map(([, code]) => code),
    [null, 'EQUIVOCATION', 'EQUIVOCATION']
  )
})

test('a file under the name of another statement is refused', async (t) => {
  const folder = await createFolder(t, {
    [`trusted/${toZ32(network.id)}`]: network.first,
    [`trusted/${toZ32(idOfStatement(second))}`]: release
  })
  const result = await runNodeCli(['verify', folder, '--json'])
  t.alike([result.exit, result.final?.code], [11, 'NOT_CANONICAL'])
})

test('truncated and bit-flipped statements are rejected', async (t) => {
  const bytes = wire(release)
  const blocks: string[] = [toZ32(wire(network.first))]
  for (let cut = 20; cut < bytes.byteLength; cut += 97) blocks.push(toZ32(bytes.subarray(0, cut)))
  // Leave the second signature alone: two copies with one valid signature each would merge into a
  // valid statement.
  for (let at = 18; at < bytes.byteLength - 98; at += 53) {
    const flipped = bytes.slice()
    flipped[at] = (flipped[at] ?? 0) ^ 1
    blocks.push(toZ32(flipped))
  }
  const folder = await createFolder(t, { dump: `${blocks.join('\n')}\n` })
  const result = await runNodeCli(['verify', join(folder, 'dump'), '--json'])
  const rows = rowsOf(result)
  t.ok(rows.length > 15, 'blocks of one statement are one row')
  t.is(rows.filter(([, code]) => code === null).length, 1, 'only the trust is valid')
})

test('golden records are decoded but not trusted', async (t) => {
  for (const { name, hex } of readJsonGoldens('statements')) {
    const folder = await createFolder(t, { golden: Buffer.from(hex, 'hex'), hex: `${hex}\n` })
    for (const file of ['golden', 'hex']) {
      const result = await runNodeCli(['verify', join(folder, file), '--json'])
      t.ok([10, 11, 12].includes(result.exit), `${name}: ${result.final?.code}`)
      t.not(rowsOf(result)[0]?.[0], 'statement', `${name} was read`)
    }
  }
  let refused = 0
  for (const { name, hex, record, code } of readJsonGoldens('refused')) {
    if (record !== 'statement' || hex === '') continue
    const folder = await createFolder(t, { golden: Buffer.from(hex, 'hex') })
    const result = await runNodeCli(['verify', join(folder, 'golden'), '--json'])
    // A record from a newer version cannot be evaluated without its trust (S10).
    const isNewer = code === 'UNSUPPORTED' || code === 'POLICY_INVALID'
    t.ok(result.final?.code === code || (isNewer && result.final?.code === 'TRUST_GAP'), name)
    refused++
  }
  t.ok(refused > 5, `${refused} must-fail statements`)
})

test('a missing path, an empty folder and unrecognized files are errors', async (t) => {
  const folder = await t.tmp()
  for (const path of [join(folder, 'none'), folder]) {
    const result = await runNodeCli(['verify', path, '--json'])
    t.alike([result.exit, result.final?.code], [2, 'USAGE'])
  }
  const invalid = await createFolder(t, { empty: '', binary: Uint8Array.of(0, 1, 2) })
  const result = await runNodeCli(['verify', invalid, '--json'])
  t.alike([result.exit, result.final?.code], [11, 'NOT_CANONICAL'])
  t.ok(result.final?.hint?.startsWith('expected a statement'))
})

test('verify does not modify the home', async (t) => {
  const home = await createHome(t, validChain)
  const file = join(await createFolder(t, { 'r.req': toLine(encodeRequest(release)) }), 'r.req')
  const before = await snapshot(home)
  await runNodeCli(['verify', home])
  await runNodeCli(['verify', file, '--home', home])
  t.alike(await snapshot(home), before)
})

async function snapshot(folder: string): Promise<readonly string[]> {
  const names = await readdir(folder, { recursive: true })
  const all: string[] = []
  for (const name of names.toSorted()) {
    const isFile = !(await readdir(join(folder, name)).then(
      () => true,
      () => false
    ))
    all.push(isFile ? `${name} ${(await readFile(join(folder, name))).toString('hex')}` : name)
  }
  return all
}

test('a release with a mismatched trust version and id is rejected', async (t) => {
  const later = signRelease(
    network.id,
    makeRelease(network.id, { head: headUnder(3, idOfStatement(second)) })
  )
  const result = await runNodeCli([
    'verify',
    await createHome(t, [network.first, second, later]),
    '--json'
  ])
  t.is(result.final?.code, 'BAD_TRUST', 'trust 3 by the id of trust 2')
})
