/** Tests that nothing which git ignores is packed, unless it is a build's output or was asked for. */
import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import test, { type TestContext } from 'brittle'
import {
  errorOf,
  InProcessSigners,
  loopback,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

const refusal = 'refusing to publish what git ignores: '

async function checkout(t: TestContext, ignored: string, paths: readonly string[]) {
  const signers = new InProcessSigners(await t.tmp())
  const write = (path: string, text = 'x'): void => {
    mkdirSync(dirname(signers.file(`app/${path}`)), { recursive: true })
    writeFileSync(signers.file(`app/${path}`), text)
  }
  const git = (...args: string[]): string =>
    String(execFileSync('git', ['-C', signers.file('app'), ...args]))
  const pack = (folder = 'app', ...flags: string[]) =>
    signers.run('a', 'pack', `file:${folder}`, '-o', 'file:r.pack', '--no-patches', ...flags)
  /** The paths that `pack` refuses. */
  const refused = async (...args: Parameters<typeof pack>): Promise<readonly string[]> => {
    const result = await pack(...args)
    return result.exit === 0 ? [] : errorOf(result).replace(refusal, '').split(', ')
  }
  signers.writeBuild('app', '1.0.0')
  write('.gitignore', ignored.replaceAll(' ', '\n'))
  write('.otaignore', '.git\n')
  for (const path of paths) write(path)
  git('init', '--quiet')
  return { signers, write, git, pack, refused }
}

test('dependencies and build output ship, and other ignored paths are refused', async (t) => {
  const built = [
    'node_modules/a/dump.sql',
    '.next/server/page.js',
    'next-env.d.ts',
    'public/assets/app-1f.css',
    'vendor/bundle/gem.rb',
    'tmp/cache/bootsnap/index',
    'bootstrap/cache/packages.php',
    'shop/__pycache__/urls.cpython-311.pyc'
  ]
  const sources = ['shop/urls.py', 'build/make.sh', 'tracked.sql']
  const leaks = ['build/dump.sql', 'bootstrap/cache/config.php', 'old/dist/users', 'tmp/export.csv']
  const patterns =
    'node_modules .next next-env.d.ts /public/assets /vendor/bundle /tmp/* /bootstrap/cache/* __pycache__ *.sql /old'
  const { git, write, refused } = await checkout(t, patterns, [...built, ...sources])
  git('add', '--force', 'tracked.sql')
  write('empty.sql', '')
  t.alike(await refused(), [])
  for (const path of leaks) write(path)
  t.alike(await refused(), [
    'bootstrap/cache/config.php',
    'build/dump.sql',
    'old/',
    'tmp/export.csv'
  ])
})

test('the printed lines exclude or include each path, whatever its name', async (t) => {
  const names = ['a b.dump', '#c.dump', '[d].dump', '!é.dump', ' e.dump', 'up/a']
  for (const sign of ['', '!']) {
    const { signers, pack } = await checkout(t, '*.dump /up', names)
    const { stderr } = await pack()
    const lines = stderr.split('\n').filter((line) => line.startsWith(`  ${sign}/`))
    t.is(lines.length, names.length)
    appendFileSync(
      signers.file('app/.otaignore'),
      lines.map((line) => `${line.slice(2)}\n`).join('')
    )
    const packed = await signers.must('a', 'pack', 'file:app', '-o', 'file:r.pack', '--no-patches')
    t.is(packed['entries'], 4 + (sign === '!' ? names.length : 0))
  }
})

test('including a folder does not include what git ignores in it', async (t) => {
  const { write, refused } = await checkout(t, 'local.yml', ['config/app.yml', 'config/local.yml'])
  write('.otaignore', '/*\n!/ota.json\n!/main.js\n!/config\n')
  t.alike(await refused(), ['config/local.yml'])
  t.alike(await refused('app', '--allow-secret', 'config/local.yml'), [])
})

test("a nested repository's rules and the bytecode of an ignored source count", async (t) => {
  const bytecode = '__pycache__/local.cpython-311.pyc'
  const { git, write, refused } = await checkout(t, 'local.py', ['local.py', bytecode, 'lib/a.db'])
  git('init', '--quiet', 'lib')
  write('lib/.git/info/exclude', '*.db')
  write('.otaignore', '.git\nlocal.py\n')
  t.alike(await refused(), [bytecode, 'lib/a.db'])
})

test('without git, each .gitignore in the folder is applied all the same', async (t) => {
  const built = ['node_modules/a/dump.sql', 'dist/app.js', 'keep.sql']
  const { write, refused } = await checkout(t, 'node_modules dist *.sql !keep.sql /old', built)
  const path = process.env['PATH']
  t.teardown(() => void (process.env['PATH'] = path))
  process.env['PATH'] = await t.tmp()
  t.alike(await refused(), [])
  write('data/.gitignore', '*.csv\n')
  for (const leak of ['dump.sql', 'old/dist/users', 'data/users.csv']) write(leak)
  t.alike(await refused(), ['data/users.csv', 'dump.sql', 'old/'])
  write('.otaignore', '.git\n/old/\n/data/users.csv\n!/dump.sql\n')
  t.alike(await refused(), [])
})

test('a folder that git ignores as a whole ships', async (t) => {
  const { signers, write, refused } = await checkout(t, '/stage *.sql', [
    'stage/a.sql',
    'own/a.sql'
  ])
  for (const folder of ['stage', 'own']) signers.writeBuild(`app/${folder}`, '1.0.0')
  t.alike(await refused('app/stage'), [])
  t.alike(await refused('app/own'), ['a.sql'])
  write('own/.gitignore', '*')
  t.alike(await refused('app/own'), [])
})

test("release only warns of the paths that its channel's last release had", async (t) => {
  const { signers, write } = await checkout(t, '', ['www/app-1.js'])
  const release = (...flags: string[]) =>
    signers.run('a', 'release', 'file:app', '--plan', 'fast', '--alone', '--yes', ...flags)
  await signers.must('a', 'init', '--name', 'demo', '--solo', ...loopback)
  const first = await release()
  t.is(first.exit, 0, first.stderr)
  write('.gitignore', '/www\n*.sql')
  write('www/app-2.js')
  signers.writeBuild('app', '1.0.1')
  t.is(errorOf(await release('--channel', 'other')), `${refusal}www/`)
  const warned = await release()
  t.is(warned.exit, 0)
  t.ok(warned.stderr.includes('as the last release did: www/'))
  write('dump.sql')
  t.is(errorOf(await release()), `${refusal}dump.sql`)
})

test('git ignores a new invite, and no file of the checkout changes', async (t) => {
  const { signers, git } = await checkout(t, '', ['ops/notes'])
  const before = git('status', '--porcelain', '--untracked-files')
  await signers.must('a', 'init', '--name', 'demo', '--solo', ...loopback)
  await signers.must('a', 'invite', '-o', 'file:app/ops/web[1]')
  t.is(git('status', '--porcelain', '--untracked-files'), before)
  const packed = await signers.run('a', 'pack', 'file:app', '-o', 'file:r.pack')
  t.is(errorOf(packed), 'refusing to publish likely secrets: ops/web[1] (credentials)')
})
