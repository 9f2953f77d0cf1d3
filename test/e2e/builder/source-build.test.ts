/** Reproducible builds from source bundles inside the sandbox. */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { createServer } from 'node:net'
import { homedir } from 'node:os'
import { join } from 'node:path'
import test from 'brittle'
import { equal, toHex } from '../../../lib/core/base/bytes.ts'
import { isOtaError, OtaError } from '../../../lib/core/base/errors.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import {
  buildSource,
  openSource,
  packBuilt,
  checkToolchain,
  findTools,
  hasVersion,
  type VerifiedSource
} from '../../../lib/host/builder/build.ts'
import { makeBundle, type GitBundleSource } from '../../../lib/host/builder/git.ts'
import {
  buildMountPoint,
  removeWorkspace,
  type BuildWorkspace
} from '../../../lib/host/builder/workspace.ts'
import { recipeFile } from '../../../lib/core/records/build-recipe.ts'
import {
  buildScript,
  git,
  hasGit,
  jail,
  writeSourceFiles,
  createRepository,
  recipe,
  sourceFiles,
  type Files
} from '../../support/host/source-fixtures.ts'
import { repoRoot } from '../../support/paths.ts'
import { listenOnFreePort } from '../../support/ports.ts'

const disk = realDisk()
/** Needs git and namespaces, which containers and hardened kernels may not allow. */
const skip = jail === null || !hasGit

let count = 0

/** A fresh build workspace under `folder`. */
function newWorkspace(folder: string): BuildWorkspace {
  if (jail === null) throw new Error('no jail')
  return { disk, jail, folder: join(folder, `shop-${count++}`) }
}

async function bundled(folder: string, from: GitBundleSource): Promise<string> {
  const file = join(folder, `bundle-${count++}`)
  await makeBundle(from, { file, scratch: join(folder, `scratch-${count++}`) })
  return file
}

async function opened(
  workspace: BuildWorkspace,
  folder: string,
  files: Files
): Promise<VerifiedSource> {
  const source = join(folder, `source-${count++}`)
  writeSourceFiles(source, files)
  return await openSource(workspace, await bundled(folder, { tag: 'folder', folder: source }), null)
}

async function catchError(run: () => Promise<unknown>): Promise<OtaError> {
  try {
    await run()
  } catch (error) {
    if (isOtaError(error)) return error
    throw error
  }
  throw new Error('expected an error')
}

/** Builds these files and returns the output folder or the error. */
async function tryBuild(folder: string, files: Files): Promise<OtaError | string> {
  const workspace = newWorkspace(folder)
  const source = await opened(workspace, folder, { ...sourceFiles, ...files })
  try {
    return await buildSource(workspace, source)
  } catch (error) {
    if (isOtaError(error)) return error
    throw error
  }
}

test('two builds in two folders give one digest', { skip }, async (t) => {
  const folder = await t.tmp()
  const repository = join(folder, 'repository')
  const commit = createRepository(repository, sourceFiles)
  const digests: string[] = []
  for (const place of ['one', 'another/and deeper']) {
    mkdirSync(join(folder, place), { recursive: true })
    const bundle = await bundled(folder, { tag: 'git', repository, name: 'v1' })
    const workspace = newWorkspace(join(folder, place))
    const source = await openSource(workspace, bundle, null)
    t.is(source.facts.commit, commit)
    t.is(source.facts.toolchain, `node ${process.versions.node}`)
    const out = await buildSource(workspace, source)
    t.alike(readdirSync(out).toSorted(), ['main.js', 'ota.json'])
    digests.push(toHex((await packBuilt(disk, out, 'linux-x64')).treeDigest))
    const seconds = Number(git(repository, 'show', '--no-patch', '--format=%ct', commit))
    const built = readFileSync(join(out, 'main.js'), 'utf8')
    t.ok(built.includes(`// ${seconds}/build${seconds * 1_000}test`), 'dates, path, environment')
  }
  t.is(digests[0], digests[1])
})

test(
  'a bundle has one commit and no earlier file, also from a shallow clone',
  { skip },
  async (t) => {
    const folder = await t.tmp()
    const [repository, shallow] = [join(folder, 'repository'), join(folder, 'shallow')]
    const first = createRepository(repository, { ...sourceFiles, 'dump.sql': 'a password' })
    const dump = git(repository, 'rev-parse', 'HEAD:dump.sql').trim()
    git(repository, 'rm', '--quiet', 'dump.sql')
    git(repository, 'commit', '--quiet', '--message', 'two')
    git(repository, 'tag', '--annotate', '--message', 'v2', 'v2')
    git(folder, 'clone', '--quiet', '--depth', '1', `file://${repository}`, shallow)
    const commit = git(repository, 'rev-parse', 'HEAD').trim()
    const open = async (bundle: string) => {
      const workspace = newWorkspace(folder)
      const { facts } = await openSource(workspace, bundle, null)
      const inWorkspace = ['-c', 'safe.directory=*', '--git-dir', join(workspace.folder, 'git')]
      const objects = git(
        folder,
        ...inWorkspace,
        'cat-file',
        '--batch-all-objects',
        '--batch-check'
      )
      return [facts.commit, objects.includes(first), objects.includes(dump)]
    }
    for (const from of [repository, shallow]) {
      for (const name of ['v2', null]) {
        const bundle = await bundled(folder, { tag: 'git', repository: from, name })
        t.alike(await open(bundle), [commit, false, false])
      }
    }
    git(repository, 'bundle', 'create', '--quiet', join(folder, 'whole'), 'v2')
    t.alike(await open(join(folder, 'whole')), [commit, true, true], 'a bundle with history opens')
  }
)

test(
  'a folder yields the same commit at any path, and signed source facts are enforced',
  { skip },
  async (t) => {
    const folder = await t.tmp()
    const one = await opened(newWorkspace(folder), folder, sourceFiles)
    const two = await opened(newWorkspace(folder), folder, sourceFiles)
    t.is(one.facts.commit, two.facts.commit)
    t.ok(equal(one.facts.listingHash, two.facts.listingHash))
    const bundle = await bundled(folder, { tag: 'folder', folder: join(folder, 'source-1') }).catch(
      async () => await bundled(folder, { tag: 'folder', folder: one.checkout.tree })
    )
    const { facts } = await openSource(newWorkspace(folder), bundle, null)
    await openSource(newWorkspace(folder), bundle, facts)
    const other = new Uint8Array(32).fill(7)
    for (const [field, value] of Object.entries({
      bundleHash: other,
      commit: '0'.repeat(40),
      listingHash: other,
      recipeHash: other,
      toolchain: 'node 1.0.0'
    })) {
      const signed = { ...facts, [field]: value }
      const error = await catchError(() => openSource(newWorkspace(folder), bundle, signed))
      t.is(error.code, 'HASH_MISMATCH', field)
    }
  }
)

test('a build cannot reach host files, processes or the network', { skip }, async (t) => {
  const folder = await t.tmp()
  writeFileSync(join(folder, 'outside'), 'mine\n')
  const listener = createServer((socket) => socket.destroy())
  t.teardown(() => listener.close())
  const port = await listenOnFreePort(listener)
  const tries = `const fs = require('fs'), net = require('net')
const tried = (name, action) => { try { action(); console.log('DID ' + name) } catch (e) {} }
for (const path of ['${homedir()}/.profile', '${repoRoot}', '${folder}', '/etc/shadow', '/etc/ssh', '/var', '/run'])
  tried('read ' + path, () => {
    if (fs.statSync(path).isDirectory()) fs.readdirSync(path)
    else fs.readFileSync(path)
  })
for (const path of ['/x', '/usr/x', '/etc/x', '${folder}/outside', '/build/../x', '/proc/sys/x'])
  tried('write ' + path, () => fs.writeFileSync(path, 'yours'))
tried('key', () => fs.readFileSync(process.env.HOME + '/.config/upswell/keys/a'))
tried('kill', () => process.kill(${process.pid}, 0))
fs.symlinkSync('/', 'dist-link')
net.connect(${port}, '127.0.0.1')
  .on('connect', () => console.log('DID connect'))
  .on('error', () => console.log('cannot connect'))
if (fs.readlinkSync('/proc/self/ns/net') === '${readlinkSync('/proc/self/ns/net')}')
  console.log('DID share the network')
process.on('exit', (code) => { process.exitCode = 9 })
`
  const result = await tryBuild(folder, { 'build.js': tries })
  t.ok(result instanceof OtaError)
  const { code, message, facts } = result as OtaError
  t.is(code, 'CANNOT_BUILD')
  t.is(message, 'step 1 of 1 (node build.js) ended with 9')
  t.ok(String(facts['output']).includes('cannot connect'))
  t.absent(String(facts['output']).includes('DID'), String(facts['output']).slice(0, 400))
  t.is(readFileSync(join(folder, 'outside'), 'utf8'), 'mine\n')
})

const bad = { skip }

test(
  'a build that fails, hangs, forks, floods or produces no tree is reported as failed',
  bad,
  async (t) => {
    const folder = await t.tmp()
    const cases: readonly (readonly [string, Files, RegExp])[] = [
      ['fails', { 'build.js': 'console.log("why it is so"); process.exit(3)' }, /ended with 3$/],
      [
        'hangs',
        { 'build.js': 'setInterval(() => 1, 1e6)', [recipeFile]: recipe({ timeout: 1 }) },
        /took longer than 1 s$/
      ],
      [
        'forks for ever',
        {
          'build.sh': 'f() { f | f & }; f; sleep 1000\n',
          [recipeFile]: recipe({ timeout: 1, steps: [['sh', 'build.sh']] })
        },
        /step 1 of 1/
      ],
      [
        'prints a gigabyte',
        {
          'build.sh': 'head -c 1000000000 /dev/zero\n',
          [recipeFile]: recipe({ steps: [['sh', 'build.sh']] })
        },
        /printed more than 4194304 bytes$/
      ],
      [
        'takes all memory',
        {
          'build.js': 'const all = []; for (;;) all.push(Buffer.alloc(1e7, 1))',
          [recipeFile]: recipe({ memory: 300_000_000 })
        },
        /ended with/
      ],
      ['leaves nothing', { 'build.js': '' }, /output "dist" must be a folder: it is not there$/],
      [
        'leaves a link to elsewhere',
        { 'build.js': 'require("fs").symlinkSync("/usr", "dist")' },
        /it is link$/
      ],
      [
        'asks for a shell',
        { [recipeFile]: recipe({ steps: [['no-such-tool']] }) },
        /ended with 127$/
      ]
    ]
    for (const [name, files, pattern] of cases) {
      const result = await tryBuild(folder, files)
      t.is(result instanceof OtaError && result.code, 'CANNOT_BUILD', name)
      t.ok(pattern.test((result as OtaError).message), (result as OtaError).message)
    }
    const fifo = await tryBuild(folder, {
      [recipeFile]: recipe({
        steps: [
          ['mkdir', 'dist'],
          ['mkfifo', 'dist/pipe']
        ]
      })
    })
    const error = await catchError(() => packBuilt(disk, String(fifo), 'linux-x64'))
    t.is(error.code, 'CANNOT_BUILD')
    t.ok(error.message.includes('"pipe" is a device, fifo or socket'))
  }
)

test('a toolchain mismatch is CANNOT_BUILD and runs no step', { skip }, async (t) => {
  const folder = await t.tmp()
  const marker = 'require("fs").writeFileSync("ran", "")'
  for (const [toolchain, pattern] of [
    [{ node: '1.2.3' }, /^node here is "v[\d.]+", the recipe needs 1.2.3$/],
    [{ 'no-such-tool': '1' }, /^no-such-tool is not installed, need 1$/]
  ] as const) {
    const workspace = newWorkspace(folder)
    const files = { ...sourceFiles, 'build.js': marker, [recipeFile]: recipe({ toolchain }) }
    const source = await opened(workspace, folder, files)
    const error = await catchError(() => buildSource(workspace, source))
    t.is(error.code, 'CANNOT_BUILD')
    t.ok(pattern.test(error.message), error.message)
    t.absent(existsSync(join(workspace.folder, 'tree/ran')))
  }
  t.ok(hasVersion('go version go1.23.1 linux/amd64', '1.23.1'))
  t.ok(hasVersion('v20.20.2\n', '20.20.2'))
  t.ok(hasVersion('cc (Debian 12.2.0-14) 12.2.0.\n', '12.2.0'))
  for (const text of ['v20.20.20', 'v120.20.2', 'v20.20.2-rc1', '20.20.2.1', 'v20x20y2']) {
    t.absent(hasVersion(text, '20.20.2'), text)
  }
  mkdirSync(join(folder, 'home/bin'), { recursive: true })
  writeFileSync(join(folder, 'home/bin/node'), '')
  const inHome = await findTools(join(folder, 'home/bin/node'), join(folder, 'home'))
  t.alike(inHome.places, [], 'a home is never mounted')
})

test('a build can use a Node that is installed under /tmp', { skip }, async (t) => {
  const prefix = mkdtempSync('/tmp/upswell-node-')
  t.teardown(() => rmSync(prefix, { recursive: true }))
  chmodSync(prefix, 0o755)
  mkdirSync(join(prefix, 'bin'))
  writeFileSync(join(prefix, 'bin/node'), '#!/bin/sh\necho v1.2.3\n', { mode: 0o755 })
  const { path, places } = await findTools(join(prefix, 'bin/node'), '/nonexistent')
  const workspace = newWorkspace(await t.tmp())
  const { recipe: read, checkout } = await opened(workspace, await t.tmp(), sourceFiles)
  const writable = [{ path: checkout.tree, at: buildMountPoint }]
  const command = { env: new Map([['PATH', path]]), readOnly: places, writable }
  const toolchain = new Map([['node', '1.2.3']])
  await t.execution(checkToolchain(workspace, { ...read, toolchain }, command))
})

test('filters, submodules, bad recipes and damaged bundles are rejected', { skip }, async (t) => {
  const folder = await t.tmp()
  const refusal = async (files: Files): Promise<OtaError> =>
    await catchError(async () => await opened(newWorkspace(folder), folder, files))
  const filter = { ...sourceFiles, 'deep/.gitattributes': '# x\n*.bin filter=lfs diff=lfs -text\n' }
  t.ok(/"deep\/.gitattributes" names a filter/.test((await refusal(filter)).message))
  const none: Record<string, string> = { ...sourceFiles }
  delete none[recipeFile]
  t.is((await refusal(none)).code, 'BAD_TREE', 'without a recipe')
  t.is((await refusal({ ...sourceFiles, [recipeFile]: '{"build":1}' })).code, 'BAD_TREE')

  const repository = join(folder, 'repository')
  createRepository(repository, sourceFiles)
  const inner = join(repository, 'inner')
  createRepository(inner, { x: 'x' })
  git(repository, 'add', 'inner')
  git(repository, 'commit', '--quiet', '--message', 'two')
  const bundle = await bundled(folder, { tag: 'git', repository, name: null })
  const sub = await catchError(() => openSource(newWorkspace(folder), bundle, null))
  t.ok(/"inner" is a submodule/.test(sub.message), sub.message)

  const bytes = readFileSync(await bundled(folder, { tag: 'git', repository, name: 'v1' }))
  bytes[bytes.length - 40]! ^= 1
  writeFileSync(join(folder, 'damaged'), bytes)
  const damaged = await catchError(() =>
    openSource(newWorkspace(folder), join(folder, 'damaged'), null)
  )
  t.is(damaged.code, 'CANNOT_BUILD')
  writeFileSync(join(folder, 'no bundle'), 'hello')
  const text = await catchError(() =>
    openSource(newWorkspace(folder), join(folder, 'no bundle'), null)
  )
  t.is(text.code, 'CANNOT_BUILD')
  const missing = await catchError(() => bundled(folder, { tag: 'git', repository, name: 'v9' }))
  t.alike([missing.code, missing.message], ['USAGE', `${repository} has no tag "v9" to bundle`])
  t.is(
    (await catchError(() => bundled(folder, { tag: 'git', repository: folder, name: null }))).code,
    'USAGE'
  )
})

test('cleanup removes unreadable and deeply nested build output', { skip }, async (t) => {
  const folder = await t.tmp()
  const workspace = newWorkspace(folder)
  const deep = `const fs = require('fs')
fs.mkdirSync('shut/in', { recursive: true })
fs.chmodSync('shut', 0)
for (let i = 0; i < 60; i++) {
  fs.mkdirSync('x'.repeat(200))
  process.chdir('x'.repeat(200))
}
`
  const source = await opened(workspace, folder, { ...sourceFiles, 'build.js': deep })
  const { message } = await catchError(() => buildSource(workspace, source))
  t.ok(message.includes('it is not there'), message)
  await removeWorkspace(workspace)
  t.absent(existsSync(workspace.folder))
})

test('bundling and opening run no repository hooks or filters', { skip }, async (t) => {
  const folder = await t.tmp()
  const repository = join(folder, 'repository')
  const marker = join(folder, 'ran')
  const files = {
    ...sourceFiles,
    '.gitattributes': '*.js text eol=crlf ident\n',
    'id.js': '$Id$\n'
  }
  createRepository(repository, files)
  const hook = `#!/bin/sh\ntouch ${marker}\n`
  for (const name of [
    'post-checkout',
    'pre-commit',
    'post-index-change',
    'reference-transaction'
  ]) {
    writeFileSync(join(repository, '.git/hooks', name), hook, { mode: 0o755 })
  }
  git(repository, 'config', 'core.fsmonitor', join(repository, '.git/hooks/pre-commit'))
  const workspace = newWorkspace(folder)
  const bundle = await bundled(folder, { tag: 'git', repository, name: 'v1' })
  const source = await openSource(workspace, bundle, null)
  t.is(readFileSync(join(source.checkout.tree, 'id.js'), 'utf8'), '$Id$\n', 'bytes as committed')
  t.is(readFileSync(join(source.checkout.tree, 'build.js'), 'utf8'), buildScript)
  t.absent(existsSync(marker))
})

test('a SHA-256 repository of another user is bundled and opened', { skip }, async (t) => {
  const folder = await t.tmp()
  const repository = join(folder, 'repository')
  writeSourceFiles(repository, sourceFiles)
  git(repository, 'init', '--quiet', '--object-format=sha256')
  git(repository, 'add', '.')
  git(repository, 'commit', '--quiet', '--message', 'one')
  const commit = git(repository, 'rev-parse', 'HEAD')
  const program = join(folder, 'git')
  const script = '#!/bin/sh\nGIT_TEST_ASSUME_DIFFERENT_OWNER=1 exec git "$@"\n'
  writeFileSync(program, script, { mode: 0o755 })
  const options = { file: join(folder, 'bundle'), scratch: join(folder, 'scratch'), git: program }
  await makeBundle({ tag: 'git', repository, name: null }, options)
  const { facts } = await openSource(newWorkspace(folder), options.file, null)
  t.alike([facts.commit, commit.length], [commit, 64])
})

test('a missing git is CANNOT_BUILD', { skip: jail === null }, async (t) => {
  const folder = await t.tmp()
  writeFileSync(join(folder, 'bundle'), '# v2 git bundle\n')
  const workspace = { ...newWorkspace(folder), git: 'git-that-is-not-here' }
  const error = await catchError(() => openSource(workspace, join(folder, 'bundle'), null))
  t.alike([error.code, error.message], ['CANNOT_BUILD', 'git is not installed'])
  const from = { tag: 'folder', folder } as const
  const options = { file: join(folder, 'b'), scratch: join(folder, 's'), git: 'no-such-git' }
  t.is((await catchError(() => makeBundle(from, options))).code, 'CANNOT_BUILD')
})
