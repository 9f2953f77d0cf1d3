/** Tests manifest encoding and the path and symlink rules. */
import test from 'brittle'
import * as fc from 'fast-check'
import {
  decodeManifest,
  encodeManifest,
  treeDigest,
  type Manifest,
  type TreeEntry
} from '../../../../lib/core/artifact/manifest.ts'
import { checkPath, foldPathCase } from '../../../../lib/core/artifact/path-rules.ts'
import {
  compare,
  compareText,
  equal,
  fromHex,
  fromText,
  toHex
} from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { codeOf } from '../../../support/error-code.ts'

const vectorHex = [
  '4f54414d010104',
  '010762696e2f72756e0a008ee53e94c1e0fff627cfe82080cdd0f267457b2feb846dfb7d654e49115eb1',
  '02036375720762696e2f72756e',
  '030464617461',
  '0005656d707479000e5751c026e543b2e8ab2eb06099daa1d1e5df47778f7787faab45cdf12fe3a8'
].join('')

function file(path: string, text = '', exec = false): TreeEntry {
  const bytes = fromText(text)
  return { tag: 'file', path, exec, size: bytes.byteLength, hash: hash([bytes]) }
}

const vector: Manifest = {
  entries: [
    { tag: 'folder', path: 'data' },
    file('empty'),
    { tag: 'link', path: 'cur', target: 'bin/run' },
    file('bin/run', '#!/bin/sh\n', true)
  ]
}

async function encodeError(entries: readonly TreeEntry[], platform = ''): Promise<string | null> {
  return await codeOf((async () => encodeManifest({ entries }, platform))())
}

function link(path: string, target: string): TreeEntry {
  return { tag: 'link', path, target }
}

async function decodeError(hex: string): Promise<string | null> {
  return await codeOf((async () => decodeManifest(fromHex(hex)))())
}

test('manifest bytes and tree digest match the test vector', (t) => {
  const bytes = encodeManifest(vector)
  t.is(toHex(bytes), vectorHex)
  t.is(bytes.byteLength, 108)
  t.is(toHex(treeDigest(bytes)), '9e7443f1a97e7c30099ec6ee641fd7432e67107d103ae4574209427f7f49e3c8')
  t.is(toHex(encodeManifest(decodeManifest(bytes))), vectorHex)
})

test('entries are sorted bytewise by full path', (t) => {
  const bytes = encodeManifest({ entries: [file('a/b'), file('a-b'), file('a.b')] })
  t.alike(
    decodeManifest(bytes).entries.map((entry) => entry.path),
    ['a-b', 'a.b', 'a/b']
  )
})

test('a truncated or bit-flipped manifest is rejected or has another digest', async (t) => {
  const bytes = fromHex(vectorHex)
  const digest = treeDigest(bytes)
  let same = 0
  for (let size = 0; size < bytes.byteLength; size += 1) {
    const code = await codeOf((async () => decodeManifest(bytes.subarray(0, size)))())
    if (code === null) same += 1
  }
  for (let bit = 0; bit < bytes.byteLength * 8; bit += 1) {
    const flipped = Uint8Array.from(bytes)
    flipped[bit >> 3]! ^= 1 << (bit & 7)
    const code = await codeOf((async () => decodeManifest(flipped))())
    if (code !== null && code !== 'BAD_TREE' && code !== 'UNSUPPORTED') t.fail(code)
    if (code === null && equal(treeDigest(flipped), digest)) same += 1
  }
  t.is(same, 0)
})

test('trailing bytes, long integers, unknown types and versions are refused', async (t) => {
  t.is(await decodeError(vectorHex + '00'), 'BAD_TREE')
  t.is(await decodeError(vectorHex.replace('4f54414d010104', '4f54414d01018400')), 'BAD_TREE')
  t.is(await decodeError(vectorHex.replace('4f54414d0101', '4f54414d0201')), 'UNSUPPORTED')
  t.is(await decodeError(vectorHex.replace('4f54414d0101', '4f54414d0102')), 'UNSUPPORTED')
  t.is(await decodeError('4f54414d010101040161'), 'BAD_TREE')
  t.is(await decodeError('4f54414d010100'), 'BAD_TREE', 'an empty tree')
  t.is(await decodeError('4f54414d010102030162030161'), 'BAD_TREE', 'out of order')
  t.is(await decodeError('4f54414d010102030161030161'), 'BAD_TREE', 'twice')
  t.is(await decodeError('4f54414d0101010302c328'), 'BAD_TREE', 'invalid UTF-8')
})

test('non-portable paths are rejected', async (t) => {
  const bad = [
    '../a', '/a', 'a/../b', './a', 'a//b', 'a/', '', 'a\\b', 'c:a', 'a\u0000', 'a\nb', 'a\u0085',
    'a.', 'a ', 'dir./a', 'CON', 'con.txt', 'x/Lpt9.tar.gz', 'e\u0301', 'x'.repeat(256),
    `${'d/'.repeat(64)}f`, `${'long-part/'.repeat(52)}f`
  ] // prettier-ignore
  for (const path of bad) t.is(await encodeError([file(path)]), 'BAD_TREE', JSON.stringify(path))
  for (const path of ['con1', 'a b', '.hidden', 'é', 'COM10', 'a..b', 'what?']) {
    t.is(await encodeError([file(path)]), null, path)
  }
  t.is(await encodeError([file('what?')], 'win32-x64'), 'BAD_TREE')
})

test('case-insensitive collisions and entries nested under entries are rejected', async (t) => {
  t.is(await encodeError([file('Readme'), file('README')]), 'BAD_TREE')
  t.is(await encodeError([file('lib/a'), file('LIB/b')]), 'BAD_TREE', 'folders that differ in case')
  t.is(await encodeError([file('straße'), file('STRASSE')]), 'BAD_TREE', 'ß and ss')
  t.is(await encodeError([file('a'), file('a/b')]), 'BAD_TREE')
  t.is(await encodeError([{ tag: 'folder', path: 'a' }, file('a/b')]), 'BAD_TREE')
  t.is(
    await encodeError([{ tag: 'link', path: 'a', target: 'b' }, file('a/c'), file('b')]),
    'BAD_TREE'
  )
  t.is(await encodeError([file('lib/a'), file('lib/b'), file('libs')]), null)
  t.is(foldPathCase('STRASSE'), foldPathCase('straße'))
})

test('symlinks must stay inside the tree, resolve and not loop', async (t) => {
  const bad: readonly (readonly TreeEntry[])[] = [
    [link('a', '/etc/passwd')],
    [link('a', '../x'), file('x')],
    [link('d/a', '../..'), file('x')],
    [link('d/a', '../.'), file('x')],
    [link('a', 'root/x'), link('root', '.'), file('x')],
    [link('a', 'missing')],
    [link('a', '')],
    [link('a', 'b/../c'), file('b/c'), file('c')],
    [link('a', './b'), file('b')],
    [link('a', 'b/'), file('b/c')],
    [link('a', 'a')],
    [link('a', 'b'), link('b', 'a')],
    [link('a', 'l/f'), link('l', 'd'), file('d/f')],
    [...Array.from({ length: 9 }, (_, i) => link(`l${i}`, `l${i + 1}`)), file('l9')]
  ]
  for (const entries of bad) {
    const first = entries[0]
    t.is(await encodeError(entries), 'BAD_TREE', first?.tag === 'link' ? first.target : '')
  }
  t.is(await encodeError([link('d/a', '../e'), file('e/f')]), null, 'an implied folder counts')
  t.is(await encodeError([link('d/a', '..'), link('b', '.')]), null, 'and so does the root')
  const chain = Array.from({ length: 8 }, (_, i) => link(`l${i}`, `l${i + 1}`))
  t.is(await encodeError([...chain, file('l8')]), null)
})

test('manifest encoding is canonical', async (t) => {
  const part = fc.stringMatching(/^x[a-z]{0,5}$/)
  const path = fc.array(part, { minLength: 1, maxLength: 4 }).map((parts) => parts.join('/'))
  const paths = fc.uniqueArray(path, { minLength: 1, maxLength: 12 })
  await fc.assert(
    fc.property(paths, fc.boolean(), (names, exec) => {
      const leaves = names.filter((name) => !names.some((other) => other.startsWith(`${name}/`)))
      const bytes = encodeManifest({ entries: leaves.map((name) => file(name, name, exec)) })
      const again = encodeManifest(decodeManifest(bytes))
      const reversed = encodeManifest({ entries: [...decodeManifest(bytes).entries].toReversed() })
      return equal(bytes, again) && equal(bytes, reversed)
    }),
    { numRuns: 200 }
  )
  t.pass()
})

test('malformed manifests fail only with BAD_TREE', async (t) => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), async (tail) => {
      const bytes = new Uint8Array([...fromHex('4f54414d0101'), ...tail])
      const code = await codeOf((async () => decodeManifest(bytes))())
      return code === null || code === 'BAD_TREE'
    }),
    { numRuns: 400 }
  )
  t.pass()
})

function isValid(text: string): boolean {
  try {
    checkPath(text, '')
    return true
  } catch (error) {
    if (!isOtaError(error, 'BAD_TREE')) throw error
    return false
  }
}

test('the shortcuts for ordinary paths agree with the full rules', async (t) => {
  const piece = fc.constantFrom(...'a B 1 . .. / / - con NUL com1 lpt'.split(' '), ' ', '\n')
  const path = fc.array(piece, { maxLength: 8 }).map((pieces) => pieces.join(''))
  // No shortcut applies below a folder with this name.
  await fc.assert(
    fc.property(path, (text) => isValid(text) === isValid(`\u00e9/${text}`)),
    { numRuns: 2_000 }
  )
  t.ok(isValid(`${'a/'.repeat(63)}a`) && !isValid(`${'a/'.repeat(64)}a`), 'the depth limit')
  const texts = ['', 'a', 'a-b', 'a/b', '\u00e9', '\uffee', '\u{1f600}', 'a\uffee', 'a\u{1f600}']
  t.alike(
    texts.toSorted(compareText),
    texts.toSorted((a, b) => compare(fromText(a), fromText(b)))
  )
})
