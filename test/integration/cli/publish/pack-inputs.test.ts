// Tests the inputs of `pack`: a folder, an archive or one program, plus detached code signatures.
import test from 'brittle'
import { execFileSync } from 'node:child_process'
import { generateKeyPairSync, sign } from 'node:crypto'
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  InProcessSigners,
  useFastKeyDerivation,
  errorOf
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

const longTimeout = { timeout: 180_000 }

test('a folder, an archive and a single program can be packed', longTimeout, async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  signers.writeBuild('build', '1.0.0')
  const packDigest = async (input: string): Promise<unknown> =>
    (await signers.must('a', 'pack', input, '-o', 'file:x.pack'))['treeDigest']
  const folder = await packDigest('file:build')
  const tar = (...args: readonly string[]) => execFileSync('tar', args, { cwd: signers.folder })
  tar('-czf', 'whole.tgz', '-C', 'build', '.')
  tar('-cf', 'wrapped.tar', 'build')
  t.is(await packDigest('file:whole.tgz'), folder, 'an archive gives the same tree')
  t.is(await packDigest('file:wrapped.tar'), folder, 'also with a top-level folder')
  rmSync(signers.file('wrapped.tar'))

  mkdirSync(signers.file('out'))
  writeFileSync(signers.file('out/relay'), '#!/bin/sh\nexec sleep 60\n')
  const alone = await signers.run('a', 'pack', 'file:out/relay', '-o', 'file:x.pack')
  t.is(alone.exit, 2)
  t.ok(errorOf(alone).startsWith('there is no ota.json beside'))
  const otaJson = { ota: 1, name: 'relay', start: ['./relay'], state: { class: 'none' } }
  writeFileSync(signers.file('out/ota.json'), JSON.stringify(otaJson))
  writeFileSync(signers.file('out/notes'), 'no part of it')
  const program = await packDigest('file:out/relay')
  rmSync(signers.file('out/notes'))
  execFileSync('chmod', ['755', signers.file('out/relay')])
  t.is(program, await packDigest('file:out'), 'the program, its ota.json, and nothing else')

  writeFileSync(signers.file('torn.tgz'), readFileSync(signers.file('whole.tgz')).subarray(0, 99))
  const truncated = await signers.run('a', 'pack', 'file:torn.tgz', '-o', 'file:x.pack')
  t.is(truncated.exit, 15, 'a truncated archive is rejected')
  t.ok(errorOf(truncated).includes('cannot be unpacked'), errorOf(truncated))
})

test('detached signatures are added to a reproducible build', longTimeout, async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'], '--builder', 'acme=file:a.card', '--attest', '1')
  signers.writeBuild('build', '1.0.0')
  cpSync(signers.file('build'), signers.file('mine'), { recursive: true })
  const pack = async (tree: string, ...flags: readonly string[]) =>
    await signers.must('a', 'pack', tree, ...flags, '-o', 'file:r1.pack')
  const unsigned = (await pack('file:build'))['treeDigest']
  t.is((await pack('file:mine'))['treeDigest'], unsigned, 'the unsigned builds match')

  // A code-signing key that the builders do not have.
  const { privateKey } = generateKeyPairSync('ed25519')
  mkdirSync(signers.file('signatures'))
  const built = readFileSync(signers.file('build/main.js'))
  writeFileSync(signers.file('signatures/main.js.sig'), sign(null, built, privateKey))
  const signatures = ['--signatures', 'file:signatures']
  const signed = (await pack('file:build', ...signatures))['treeDigest']
  t.not(signed, unsigned)
  const kind = ['--channel', 'stable', '--kind', 'code', '-o', 'file:r1.req']
  const { release } = await signers.must('a', 'propose', 'file:r1.pack', ...kind)
  const sig = ['--key', 'a', '-o', 'file:r1.sig']
  const other = await signers.run('a', 'sign', 'file:r1.req', '--build', 'file:mine', ...sig, '-y')
  t.is(other.exit, 15, 'the unsigned tree is not the signed one')
  await signers.must('a', 'sign', 'file:r1.req', '--build', 'file:mine', ...signatures, ...sig)
  await signers.must('a', 'commit', 'file:r1.req', 'file:r1.sig', '--alone')

  const attest = ['attest', String(release).slice(0, 8), '--alone', '--build', 'file:mine']
  t.is((await signers.run('a', ...attest, '-y', '--json')).exit, 15)
  const attested = await signers.must('a', ...attest, ...signatures)
  t.alike(
    [attested['equal'], attested['treeDigest']],
    [true, signed],
    'reproduced without that key'
  )

  cpSync(join(signers.file('build'), 'main.js'), join(signers.file('signatures'), 'main.js'))
  const replaced = await signers.run('a', 'pack', 'file:build', ...signatures, '-o', 'file:x.pack')
  t.is(replaced.exit, 2)
  t.ok(errorOf(replaced).includes('"main.js" is a file of the tree already'))
})
