// What a release is made from: a folder, an archive or one program, and code signatures that are
// made elsewhere and laid beside what was built.
import test from 'brittle'
import { execFileSync } from 'node:child_process'
import { generateKeyPairSync, sign } from 'node:crypto'
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { InsideDesk, stretchLess } from './inside.ts'
import { errorOf } from './signers.ts'

stretchLess()

const patient = { timeout: 180_000 }

test('a folder, an archive and a single program can be packed', patient, async (t) => {
  const desk = new InsideDesk(await t.tmp())
  desk.layBuild('build', '1.0.0')
  const treeOf = async (what: string): Promise<unknown> =>
    (await desk.must('a', 'pack', what, '-o', 'file:x.pack'))['treeDigest']
  const folder = await treeOf('file:build')
  const tar = (...words: readonly string[]) => execFileSync('tar', words, { cwd: desk.folder })
  tar('-czf', 'whole.tgz', '-C', 'build', '.')
  tar('-cf', 'wrapped.tar', 'build')
  t.is(await treeOf('file:whole.tgz'), folder, 'the same tree, however it is handed over')
  t.is(await treeOf('file:wrapped.tar'), folder, 'also where the archive holds its folder')
  rmSync(desk.file('wrapped.tar'))

  mkdirSync(desk.file('out'))
  writeFileSync(desk.file('out/relay'), '#!/bin/sh\nexec sleep 60\n')
  const alone = await desk.run('a', 'pack', 'file:out/relay', '-o', 'file:x.pack')
  t.is(alone.exit, 2)
  t.ok(errorOf(alone).startsWith('there is no ota.json beside'))
  const about = { ota: 1, name: 'relay', start: ['./relay'], state: { class: 'none' } }
  writeFileSync(desk.file('out/ota.json'), JSON.stringify(about))
  writeFileSync(desk.file('out/notes'), 'no part of it')
  const program = await treeOf('file:out/relay')
  rmSync(desk.file('out/notes'))
  execFileSync('chmod', ['755', desk.file('out/relay')])
  t.is(program, await treeOf('file:out'), 'the program, its ota.json, and nothing else')

  writeFileSync(desk.file('torn.tgz'), readFileSync(desk.file('whole.tgz')).subarray(0, 99))
  const torn = await desk.run('a', 'pack', 'file:torn.tgz', '-o', 'file:x.pack')
  t.is(torn.exit, 15, 'half an archive is none')
  t.ok(errorOf(torn).includes('cannot be unpacked'), errorOf(torn))
})

test('unsigned and signed artifacts are two stages', patient, async (t) => {
  const desk = new InsideDesk(await t.tmp())
  await desk.found(['a'], '--builder', 'acme=file:a.card', '--attest', '1')
  desk.layBuild('build', '1.0.0')
  cpSync(desk.file('build'), desk.file('mine'), { recursive: true })
  const pack = async (tree: string, ...more: readonly string[]) =>
    await desk.must('a', 'pack', tree, ...more, '-o', 'file:r1.pack')
  const unsigned = (await pack('file:build'))['treeDigest']
  t.is((await pack('file:mine'))['treeDigest'], unsigned, 'first: two builders agree')

  // Only who holds this key can make the second stage.
  const { privateKey } = generateKeyPairSync('ed25519')
  mkdirSync(desk.file('signatures'))
  const built = readFileSync(desk.file('build/main.js'))
  writeFileSync(desk.file('signatures/main.js.sig'), sign(null, built, privateKey))
  const signatures = ['--signatures', 'file:signatures']
  const signed = (await pack('file:build', ...signatures))['treeDigest']
  t.not(signed, unsigned)
  const kind = ['--channel', 'stable', '--kind', 'code', '-o', 'file:r1.req']
  const { release } = await desk.must('a', 'propose', 'file:r1.pack', ...kind)
  const sig = ['--key', 'a', '-o', 'file:r1.sig']
  const other = await desk.run('a', 'sign', 'file:r1.req', '--build', 'file:mine', ...sig, '-y')
  t.is(other.exit, 15, 'the unsigned tree is not the signed one')
  await desk.must('a', 'sign', 'file:r1.req', '--build', 'file:mine', ...signatures, ...sig)
  await desk.must('a', 'commit', 'file:r1.req', 'file:r1.sig', '--alone')

  const attest = ['attest', String(release).slice(0, 8), '--alone', '--build', 'file:mine']
  t.is((await desk.run('a', ...attest, '-y', '--json')).exit, 15)
  const said = await desk.must('a', ...attest, ...signatures)
  t.alike([said['equal'], said['treeDigest']], [true, signed], 'without that key, the same bytes')

  cpSync(join(desk.file('build'), 'main.js'), join(desk.file('signatures'), 'main.js'))
  const replaced = await desk.run('a', 'pack', 'file:build', ...signatures, '-o', 'file:x.pack')
  t.is(replaced.exit, 2)
  t.ok(errorOf(replaced).includes('"main.js" is a file of the tree already'))
})
