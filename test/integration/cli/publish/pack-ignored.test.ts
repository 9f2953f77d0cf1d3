/** Tests that nothing which git ignores is packed, unless it is a build's output or was asked for. */
import { execFileSync } from 'node:child_process'
import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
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

/** Puts a script in front of git, in which `$git` is the real one. */
async function wrapGit(t: TestContext, script: string): Promise<void> {
  const [path, folder] = [process.env['PATH'], await t.tmp()]
  const git = String(execFileSync('sh', ['-c', 'command -v git'])).trim()
  writeFileSync(`${folder}/git`, `#!/bin/sh\ngit=${git}\n${script}\n`, { mode: 0o755 })
  t.teardown(() => void (process.env['PATH'] = path))
  process.env['PATH'] = `${folder}:${path}`
}

test('the answer is the same when git cannot be asked', async (t) => {
  const paths = [
    'web/dump.sql',
    'web/seed/keep.sql',
    'web/logs/a',
    'web/lib/logs/a',
    'web/a[1]/x.csv'
  ]
  const { signers, write, refused } = await checkout(t, '*.sql /web/logs/ /stage', paths)
  for (const folder of ['web', 'stage']) signers.writeBuild(`app/${folder}`, '1.0.0')
  write('web/seed/.gitignore', '\uFEFF# kept\r\n!keep.sql\r\n')
  write('web/a[1]/.gitignore', '/*.csv')
  write('stage/a.sql')
  const check = async (name: string): Promise<void> => {
    t.alike(await refused('app/web'), ['a[1]/x.csv', 'dump.sql', 'logs/'], name)
    t.alike(await refused('app/stage'), [], name)
  }
  await check('with git')
  renameSync(signers.file('app/.git'), signers.file('repository'))
  await check('without a repository')
  write('.git', 'gitdir: /absent/.git/worktrees/app\n')
  await check('in a worktree without its repository')
  write('.git', `gitdir: ${signers.file('repository')}\n`)
  await wrapGit(t, 'echo "xcode-select: note: No developer tools were found" >&2; exit 1')
  await check('with a stub in place of git')
})

test('a warning of git refuses nothing, and an error does', async (t) => {
  const { signers, write, pack, refused } = await checkout(t, '', ['web/notes'])
  signers.writeBuild('app/web', '1.0.0')
  rmSync(signers.file('app/.gitignore'))
  symlinkSync('.otaignore', signers.file('app/.gitignore'))
  t.alike(await refused('app/web'), [])
  write('.git/index', 'damaged')
  t.ok(errorOf(await pack('app/web')).startsWith('git cannot tell what it ignores'))
})

test("git is asked with no transport, and needs no trust in the folder's owner", async (t) => {
  const { signers, refused } = await checkout(t, '*.sql /old', ['a.sql', 'old/a'])
  const log = signers.file('git.log')
  const script = `echo "$GIT_ALLOW_PROTOCOL $*" >>${log}; GIT_TEST_ASSUME_DIFFERENT_OWNER=1 exec $git "$@"`
  await wrapGit(t, script)
  t.alike(await refused(), ['a.sql', 'old/'])
  const calls = readFileSync(log, 'utf8').trim().split('\n')
  t.ok(calls.every((line) => line.startsWith('none ')))
  const checks = calls.filter((line) => line.includes('check-ignore'))
  t.ok(checks.length > 0 && checks.every((line) => line.includes('--no-index')), 'in linear time')
})

test('a project in an ignored folder keeps its own rules', async (t) => {
  const { signers, write, refused } = await checkout(t, '*', ['shop/dump.sql', 'shop/notes'])
  signers.writeBuild('app/shop', '1.0.0')
  write('shop/.gitignore', '*.sql')
  t.alike(await refused('app/shop'), ['dump.sql'])
})

test('a folder of assets ships its web files, and no dump', async (t) => {
  const paths = ['web/logo.svg', 'web/app.js', 'web/dump.sql', 'made/guide.pdf']
  const { write, refused } = await checkout(t, '*.sql /web/app.js /made', paths)
  const base = { name: 'a', version: '1.0.0', start: ['node', 'main.js'], health: '/' }
  write('ota.json', JSON.stringify({ ...base, assets: { '/web': 'web', '/made': 'made' } }))
  t.alike(await refused(), ['web/dump.sql'])
})

test('an accent matches in either form', async (t) => {
  const [one, two] = ['é'.normalize('NFC'), 'é'.normalize('NFD')]
  const paths = [`a${one}.sql`, `b${two}.sql`, `c${one}/${two}.sql`, `d${one}.sql`]
  const { write, refused } = await checkout(t, '*.sql', paths)
  write('.otaignore', `.git\na${two}.sql\nb${one}.sql\nc${two}/${two}.sql\n!d${two}.sql\n`)
  t.alike(await refused(), [])
})

test('a file of the last release opens its folder to no other', async (t) => {
  const { signers, write } = await checkout(t, '/data', [
    'data/geo.txt',
    'data/table-1.js',
    'up/1.png'
  ])
  const release = () =>
    signers.run('a', 'release', 'file:app', '--plan', 'fast', '--alone', '--yes')
  await signers.must('a', 'init', '--name', 'demo', '--solo', ...loopback)
  write('.otaignore', '.git\n!/data/geo.txt\n!/data/table-1.js\n')
  t.is((await release()).exit, 0)
  write('.gitignore', '/data\n/up')
  const leaks = ['data/dump.sql', 'data/keys-2.js', 'data/old/users', 'up/2.png']
  for (const path of leaks) write(path)
  const names = 'data/dump.sql, data/keys-2.js, data/old/, up/2.png'
  t.is(errorOf(await release()), refusal + names)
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
  for (const name of ['app-2.js', 'page-BxKqPwLm.css.gz', 'img/logo.5f3a9c.png'])
    write(`www/${name}`)
  signers.writeBuild('app', '1.0.1')
  t.is(errorOf(await release('--channel', 'other')), `${refusal}www/`)
  const warned = await release()
  t.is(warned.exit, 0)
  t.ok(warned.stderr.includes('as the last release did: www/'))
  for (const path of ['dump.sql', 'www/dump-2.sql', 'www/secrets.js']) write(path)
  t.is(errorOf(await release()), `${refusal}dump.sql, www/dump-2.sql, www/secrets.js`)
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
