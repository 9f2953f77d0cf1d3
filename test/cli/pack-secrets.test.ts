import { generateKeyPairSync } from 'node:crypto'
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { execFileSync } from 'node:child_process'
import { dirname } from 'node:path'
import test, { type TestContext } from 'brittle'
import { makeBundle } from '../../lib/host/source/git.ts'
import { InsideDesk, stretchLess } from './inside.ts'
import { errorOf } from './signers.ts'

stretchLess()

const pack = ['pack', 'file:build', '-o', 'file:r.pack']
const propose = ['propose', 'file:r.pack', '--kind', 'code', '-o', 'file:r.req']

async function project(
  t: TestContext,
  files: Record<string, string | Buffer>
): Promise<InsideDesk> {
  const desk = new InsideDesk(await t.tmp())
  desk.layBuild('build', '1.0.0')
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(desk.file(`build/${name}`)), { recursive: true })
    writeFileSync(desk.file(`build/${name}`), content)
  }
  return desk
}

test('pack, review and sign name possible secrets without printing them', async (t) => {
  const key = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' })
  const desk = await project(t, {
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
  await desk.found(['a', 'b', 'c'])
  const sign = ['sign', 'file:r.req', '--key', 'a', '-o', 'file:r.sig', '-y']
  const packed = await desk.run('a', ...pack, '--no-patches', '--quiet')
  await desk.must('a', ...propose)
  for (const { exit, stdout, stderr } of [
    packed,
    await desk.run('a', 'review', 'file:r.req'),
    await desk.run('a', ...sign)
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
    const desk = await project(t, {
      '.otaignore': '.git/\n*.log\n!keep.log\n',
      '.git/HEAD': 'x',
      '.env': 'A=b',
      'logs/a.log': 'x',
      'keep.log': 'x'
    })
    symlinkSync('/absolute', desk.file('build/link.log'))
    await desk.found(['a', 'b', 'c'])
    const exclude = ['--exclude', './.env']
    const { excluded, secrets } = await desk.must('a', ...pack, ...exclude)
    t.alike(excluded, ['.env', '.git', 'link.log', 'logs/a.log'])
    t.alike(secrets, [])
    await desk.must('a', ...propose)
    const review = ['review', 'file:r.req', '--build', 'file:build']
    t.ok(errorOf(await desk.run('b', ...review)).startsWith('digest of'))
    const { stdout } = await desk.run('b', ...review, ...exclude)
    t.ok(stdout.includes('+ keep.log') && !stdout.includes('.env'))
    writeFileSync(desk.file('build/.git/HEAD'), 'changed after pack')
    await desk.must('a', 'commit', 'file:r.req', ...(await desk.sign('r', 'a', 'b')), '--alone')
    cpSync(desk.file('build'), desk.file('next'), { recursive: true, verbatimSymlinks: true })
    desk.layBuild('next', '2.0.0')
    const { updates } = await desk.must('a', 'pack', 'file:next', '-o', 'file:n.pack', ...exclude)
    t.ok(Array.isArray(updates) && updates.length === 1)
  }
)

test('.otaignore is read however an editor saved it', async (t) => {
  for (const text of [
    '\ufeff.env\r\n',
    '# note\r  .env\t\r',
    Buffer.from('\ufeff.env', 'utf16le')
  ]) {
    const desk = await project(t, { '.otaignore': text, '.env': 'A=b' })
    t.alike((await desk.must('a', ...pack, '--no-patches'))['excluded'], ['.env'])
  }
})

test('pack refuses to exclude ota.json or to guess an encoding', async (t) => {
  const desk = await project(t, { '.otaignore': '*.json' })
  t.is(errorOf(await desk.run('a', ...pack)), 'ota.json is excluded, but nodes need it')
  writeFileSync(desk.file('build/.otaignore'), Buffer.from('a\nclé\n', 'latin1'))
  t.is(errorOf(await desk.run('a', ...pack)), '.otaignore, line 2: is not UTF-8')
})

test('a source bundle omits excluded paths', async (t) => {
  const desk = await project(t, { '.env': 'A=b', 'keys/a': 'x' })
  const [file, clone] = [desk.file('bundle'), desk.file('clone')]
  await makeBundle(
    { tag: 'folder', folder: desk.file('build') },
    { file, scratch: desk.file('scratch'), excluded: ['.env', '.git', 'keys'] }
  )
  execFileSync('git', ['clone', file, clone], { stdio: 'ignore' })
  t.is(String(execFileSync('git', ['-C', clone, 'ls-files'])), 'main.js\nota.json\n')
})
