/** Tests secret warnings and file exclusion in `ota-publish pack`. */
import { generateKeyPairSync } from 'node:crypto'
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { execFileSync } from 'node:child_process'
import { dirname } from 'node:path'
import test, { type TestContext } from 'brittle'
import { makeBundle } from '../../../../lib/host/builder/git.ts'
import {
  InProcessSigners,
  useFastKeyDerivation,
  errorOf
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

const pack = ['pack', 'file:build', '-o', 'file:r.pack']
const propose = ['propose', 'file:r.pack', '--kind', 'code', '-o', 'file:r.req']

async function project(
  t: TestContext,
  files: Record<string, string | Buffer>
): Promise<InProcessSigners> {
  const signers = new InProcessSigners(await t.tmp())
  signers.writeBuild('build', '1.0.0')
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(signers.file(`build/${name}`)), { recursive: true })
    writeFileSync(signers.file(`build/${name}`), content)
  }
  return signers
}

test('pack refuses likely secrets, and review and sign name those that it was told to allow', async (t) => {
  const key = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
  const signers = await project(t, {
    '.env': 'PASSWORD=not-printed',
    '.env.example': 'PASSWORD=',
    '.git/HEAD': 'x',
    '.git/config': 'x',
    '.gitignore': '.env',
    'account.json': JSON.stringify({ key }),
    'api/.env.production': 'A=b',
    'parser.js': "const header = '-----BEGIN PRIVATE KEY-----'",
    'tls/cert.pem': '-----BEGIN CERTIFICATE-----\nAAAA',
    'tls/server.pem': key
  })
  await signers.createNetwork(['a', 'b', 'c'])
  const sign = ['sign', 'file:r.req', '--key', 'a', '-o', 'file:r.sig', '-y']
  const refused = await signers.run('a', ...pack, '--allow-secret', '.git', '--allow-secret', 'tls')
  t.is(
    errorOf(refused),
    'refusing to publish likely secrets: .env (environment file), account.json (private key), api/.env.production (environment file)'
  )
  const packed = await signers.run('a', ...pack, '--no-patches', '--quiet', '--allow-secrets')
  await signers.must('a', ...propose)
  for (const { exit, stdout, stderr } of [
    packed,
    await signers.run('a', 'review', 'file:r.req'),
    await signers.run('a', ...sign)
  ]) {
    t.is(exit, 0)
    t.ok(stderr.includes('POSSIBLE SECRETS'))
    t.alike(
      [...stderr.matchAll(/^ {2}! (\S+)/gm)].map(([, path]) => path),
      ['.env', '.git', 'account.json', 'api/.env.production', 'tls/server.pem']
    )
    t.absent((stdout + stderr).includes('not-printed'))
  }
})

test(
  'exclusions hold through signing, commit and the next patch',
  { timeout: 120_000 },
  async (t) => {
    const signers = await project(t, {
      '.otaignore': '.git/\n*.log\n!keep.log\n',
      '.git/HEAD': 'x',
      '.env': 'A=b',
      'logs/a.log': 'x',
      'keep.log': 'x'
    })
    symlinkSync('/absolute', signers.file('build/link.log'))
    await signers.createNetwork(['a', 'b', 'c'])
    const exclude = ['--exclude', './.env']
    const { excluded, secrets } = await signers.must('a', ...pack, ...exclude)
    t.alike(excluded, ['.env', '.git', 'link.log', 'logs/a.log'])
    t.alike(secrets, [])
    await signers.must('a', ...propose)
    const review = ['review', 'file:r.req', '--build', 'file:build']
    t.ok(errorOf(await signers.run('b', ...review)).startsWith('digest of'))
    const { stdout } = await signers.run('b', ...review, ...exclude)
    t.ok(stdout.includes('+ keep.log') && !stdout.includes('.env'))
    writeFileSync(signers.file('build/.git/HEAD'), 'changed after pack')
    await signers.must(
      'a',
      'commit',
      'file:r.req',
      ...(await signers.sign('r', 'a', 'b')),
      '--alone'
    )
    cpSync(signers.file('build'), signers.file('next'), { recursive: true, verbatimSymlinks: true })
    signers.writeBuild('next', '2.0.0')
    const { updates } = await signers.must(
      'a',
      'pack',
      'file:next',
      '-o',
      'file:n.pack',
      ...exclude
    )
    t.ok(Array.isArray(updates) && updates.length === 1)
  }
)

test('.otaignore is read however an editor saved it', async (t) => {
  for (const text of [
    '\ufeff.env\r\n',
    '# note\r  .env\t\r',
    Buffer.from('\ufeff.env', 'utf16le')
  ]) {
    const signers = await project(t, { '.otaignore': text, '.env': 'A=b' })
    t.alike((await signers.must('a', ...pack, '--no-patches'))['excluded'], ['.env'])
  }
})

test('pack refuses to exclude ota.json or to guess an encoding', async (t) => {
  const signers = await project(t, { '.otaignore': '*.json' })
  t.is(errorOf(await signers.run('a', ...pack)), 'ota.json is excluded, but nodes need it')
  writeFileSync(signers.file('build/.otaignore'), Buffer.from('a\nclé\n', 'latin1'))
  t.is(errorOf(await signers.run('a', ...pack)), '.otaignore, line 2: is not UTF-8')
})

test('a source bundle omits excluded paths', async (t) => {
  const signers = await project(t, { '.env': 'A=b', 'keys/a': 'x' })
  const [file, clone] = [signers.file('bundle'), signers.file('clone')]
  await makeBundle(
    { tag: 'folder', folder: signers.file('build') },
    { file, scratch: signers.file('scratch'), excluded: ['.env', '.git', 'keys'] }
  )
  execFileSync('git', ['clone', file, clone], { stdio: 'ignore' })
  t.is(String(execFileSync('git', ['-C', clone, 'ls-files'])), 'main.js\nota.json\n')
})

test('a secret is found at every pack, also in a file that had none before', async (t) => {
  const secret = '_authToken=abc'
  const signers = await project(t, { 'a.txt': secret, 'b.txt': ' '.repeat(secret.length) })
  const found = async (): Promise<readonly string[]> =>
    (await signers.run('a', ...pack, '--no-patches')).stderr.match(/\b[ab]\.txt/g) ?? []
  t.alike(await found(), ['a.txt'])
  writeFileSync(signers.file('build/b.txt'), secret)
  t.alike(await found(), ['a.txt', 'b.txt'])
})
