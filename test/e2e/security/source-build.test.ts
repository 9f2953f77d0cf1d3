/** Building from source: tampered bundles, dependency drift and mismatched output. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { packTree } from '../../../lib/core/artifact/pack.ts'
import { expandedOtaJson } from '../../../lib/core/artifact/plain-ota-json.ts'
import { verifyTree } from '../../../lib/core/artifact/scan.ts'
import { fromText, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../lib/core/base/errors.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { buildRelease } from '../../../lib/host/builder/build.ts'
import { SourceBuilder } from '../../../lib/host/builder/source-builder.ts'
import { makeBundle, type GitBundleSource } from '../../../lib/host/builder/git.ts'
import type { BuildWorkspace } from '../../../lib/host/builder/workspace.ts'
import type { Artifact, Source } from '../../../lib/core/records/authority/release.ts'
import { recipeFile } from '../../../lib/core/records/build-recipe.ts'
import { selectArtifact } from '../../../lib/core/rollout/eligibility/select-artifact.ts'
import { hash } from '../../../lib/core/trust/hash.ts'
import { requireJail, packSource } from '../../../lib/publisher/pack/source-core.ts'
import {
  InProcessSigners,
  useFastKeyDerivation,
  type PublishCliResult,
  type Line
} from '../../support/cli/in-process-cli.ts'
import {
  git,
  hasGit,
  jail,
  writeSourceFiles,
  createRepository,
  recipe,
  sourceFiles,
  vendored,
  type Files
} from '../../support/host/source-fixtures.ts'
import { filesWith } from '../../support/cli/private-team.ts'

const disk = realDisk()
const platform = `${process.platform}-${process.arch}`
/** These tests need git and namespaces, which containers and hardened kernels may forbid. */
const skip = jail === null || !hasGit
const slow = { skip, timeout: 180_000 }

useFastKeyDerivation()

/** The last line of a command that prints JSON. */
const last = (ended: PublishCliResult): Line | undefined => ended.lines.at(-1)

let count = 0

function createWorkspace(folder: string, more: Partial<BuildWorkspace> = {}): BuildWorkspace {
  if (jail === null) throw new Error('no jail')
  return { disk, jail, folder: join(folder, `shop-${count++}`), ...more }
}

async function bundled(folder: string, from: GitBundleSource): Promise<string> {
  const file = join(folder, `bundle-${count++}`)
  await makeBundle(from, { file, scratch: join(folder, `scratch-${count++}`) })
  return file
}

interface Signed {
  readonly repository: string
  readonly bundle: string
  readonly source: Source
  /** The signed tree that the build must reproduce. */
  readonly artifact: Artifact
}

/** A release with its source: a repository, the bundle of its tag, and the tree it gives. */
async function createSignedSource(
  folder: string,
  files: Files = sourceFiles,
  published = files['ota.json'] ?? ''
): Promise<Signed> {
  const repository = join(folder, 'repository')
  createRepository(repository, files)
  const bundle = await bundled(folder, { tag: 'git', repository, name: 'v1' })
  const workspace = createWorkspace(folder)
  // `packSource` uses only the context's disk.
  const context = { disk } as Parameters<typeof packSource>[0]
  const { source } = await packSource(context, {
    bundle,
    folder: workspace.folder,
    jail: workspace.jail
  })
  const seconds = Number(git(repository, 'show', '--no-patch', '--format=%ct', source.commit))
  const released = join(folder, 'released')
  writeSourceFiles(released, {
    'main.js': `${vendored}// ${seconds}/build${seconds * 1_000}test\n`,
    'ota.json': published
  })
  const pack = await packTree(disk, released, platform)
  const { treeDigest, entries, bytes, core } = pack
  const artifact = { component: '', platform, treeDigest, entries, bytes, tree: core, patch: null }
  return { repository, bundle, source, artifact }
}

/** Builds and returns `built` or the error code, flagging any leftover files. */
async function outcome(
  folder: string,
  signed: Signed,
  more: { readonly bundle?: string; readonly artifact?: Artifact; readonly git?: string } = {}
): Promise<string> {
  const into = join(folder, `into-${count++}`)
  const { git: program = 'git', ...order } = more
  const workspace = createWorkspace(folder, { git: program })
  try {
    await buildRelease(workspace, { ...signed, ...order, into })
    await verifyTree(disk, into, signed.artifact)
    if (existsSync(workspace.folder)) return 'workshop left'
    return 'built'
  } catch (error) {
    if (!isOtaError(error)) throw error
    if (existsSync(into) || existsSync(workspace.folder))
      return `${error.code}, and something is left`
    return error.code
  }
}

test('S52 a source build reproduces the signed tree in any folder', slow, async (t) => {
  const folder = await t.tmp()
  const signed = await createSignedSource(folder)
  t.is(await outcome(folder, signed), 'built')
  mkdirSync(join(folder, 'a/deep er/place'), { recursive: true })
  t.is(await outcome(join(folder, 'a/deep er/place'), signed), 'built')
})

test(
  'S52 a moved tag, or other bytes for the same commit, are refused before git sees them',
  slow,
  async (t) => {
    const folder = await t.tmp()
    const signed = await createSignedSource(folder)
    const { repository } = signed
    writeFileSync(join(repository, 'build.js'), 'console.log("other")\n')
    git(repository, 'commit', '--quiet', '--all', '--message', 'two')
    git(repository, 'tag', '--force', '--annotate', '--message', 'v1', 'v1')
    const moved = await bundled(folder, { tag: 'git', repository, name: 'v1' })
    t.is(await outcome(folder, signed, { bundle: moved }), 'HASH_MISMATCH')
    // Even with a matching bundle hash, the signed commit differs.
    const { source } = signed
    const hashed = { ...source, bundleHash: hash([readFileSync(moved)]) }
    t.is(await outcome(folder, { ...signed, source: hashed }, { bundle: moved }), 'HASH_MISMATCH')
    const bytes = Uint8Array.from(readFileSync(signed.bundle))
    bytes[bytes.byteLength - 1]! ^= 1
    writeFileSync(join(folder, 'changed'), bytes)
    t.is(await outcome(folder, signed, { bundle: join(folder, 'changed') }), 'HASH_MISMATCH')
  }
)

test(
  'S52 a failed step, wrong toolchain or missing git or sandbox fails the build',
  slow,
  async (t) => {
    const folder = await t.tmp()
    const failing = await createSignedSource(join(folder, 'a'), {
      ...sourceFiles,
      'build.js': 'process.exit(1)'
    })
    t.is(await outcome(folder, failing), 'CANNOT_BUILD')
    const tools = recipe({ toolchain: { node: '1.0.0' } })
    const other = await createSignedSource(join(folder, 'b'), {
      ...sourceFiles,
      [recipeFile]: tools
    })
    t.is(await outcome(folder, other), 'CANNOT_BUILD')
    t.is(await outcome(folder, other, { git: 'no-git-here' }), 'CANNOT_BUILD')
    const path = process.env['PATH']
    const workspace = {
      ...createWorkspace(folder),
      jail: { kind: 'unshare' as const, path: '/nonexistent', system: { readOnly: [], links: [] } }
    }
    try {
      await buildRelease(workspace, { ...failing, into: join(folder, 'into') })
      t.fail('built without a jail')
    } catch (error) {
      t.ok(isOtaError(error, 'CANNOT_BUILD'))
    }
    t.is(process.env['PATH'], path)
    t.absent(existsSync(join(folder, 'into')))
  }
)

test(
  'S52 a tree that differs from the signed one is reported with both digests and not run',
  slow,
  async (t) => {
    const folder = await t.tmp()
    const signed = await createSignedSource(folder)
    const treeDigest = new Uint8Array(32).fill(9)
    const artifact = { ...signed.artifact, treeDigest }
    const into = join(folder, 'into')
    try {
      await buildRelease(createWorkspace(folder), { ...signed, artifact, into })
      t.fail('a mismatched tree was accepted')
    } catch (error) {
      t.ok(isOtaError(error, 'BUILD_MISMATCH'))
      const { facts, message } = error as { facts: Record<string, unknown>; message: string }
      const [have, need] = [toHex(signed.artifact.treeDigest), toHex(treeDigest)]
      t.alike([facts['have'], facts['need']], [have, need])
      t.ok(message.includes(have) && message.includes(need))
    }
    t.absent(existsSync(into))
  }
)

test('S52 a node that builds gets the signed tree from the blocks of a source', slow, async (t) => {
  const folder = await t.tmp()
  const signed = await createSignedSource(folder)
  const own = join(folder, 'tmp/7/tree')
  const order = { ...signed, folder: `${own}.source`, into: own }
  const blocks = readBlocks(signed.bundle)
  await new SourceBuilder(disk).build({ ...order, blocks })
  await verifyTree(disk, own, signed.artifact)
  t.alike(readdirSync(`${own}.source`), ['bundle'], 'the workspace is removed')

  const again = { ...order, folder: join(folder, 'again'), into: join(folder, 'other') }
  const treeDigest = new Uint8Array(32).fill(9)
  const artifact = { ...signed.artifact, treeDigest }
  const other = { ...again, artifact, blocks: readBlocks(signed.bundle) }
  t.is(await resultCode(new SourceBuilder(disk).build(other)), 'BUILD_MISMATCH')
  const long = { ...again, folder: join(folder, 'long'), blocks: readBlocks(signed.bundle, 2) }
  t.is(await resultCode(new SourceBuilder(disk).build(long)), 'LENGTH_EXCEEDED')
  const away = new SourceBuilder(disk, { path: '/nonexistent' })
  t.is(await resultCode(away.check()), 'CANNOT_BUILD')
  const bare = new SourceBuilder(disk, { git: 'no-git-here' })
  t.is(await resultCode(bare.check()), 'CANNOT_BUILD', 'before anything is fetched for it')
  t.is(
    await resultCode(away.build({ ...again, blocks: readBlocks(signed.bundle) })),
    'CANNOT_BUILD'
  )
  t.absent(existsSync(again.into))
})

async function resultCode(task: Promise<void>): Promise<string> {
  return await task.then(
    () => 'built',
    (error: unknown) => (isOtaError(error) ? error.code : String(error))
  )
}

/** Yields the bundle `times` times. */
async function* readBlocks(file: string, times = 1): AsyncGenerator<Bytes> {
  for (let i = 0; i < times; i += 1) yield new Uint8Array(await disk.readAt(file, 0, 1e9))
}

test(
  'S53 a changed, added or missing dependency stops the build before it runs',
  slow,
  async (t) => {
    const folder = await t.tmp()
    const ran = 'require("fs").writeFileSync("ran", "")'
    const lock = { lockfileVersion: 3, packages: {} }
    const drifts: readonly (readonly [string, Files])[] = [
      ['changed', { 'vendor/hello.js': `${vendored} ` }],
      ['added', { 'vendor/more.js': 'module.exports = 1\n' }],
      ['added elsewhere', { 'lib/node_modules/more/index.js': 'module.exports = 1\n' }],
      ['gone', { [recipeFile]: gone() }],
      ['listed as a folder', { [recipeFile]: asFolder(new Uint8Array(32)) }]
    ]
    for (const [name, files] of drifts) {
      const own = join(folder, name.replaceAll(' ', '-'))
      const all = {
        ...sourceFiles,
        'build.js': ran,
        'package-lock.json': JSON.stringify(lock),
        ...files
      }
      try {
        await createSignedSource(own, all)
        t.fail(name)
      } catch (error) {
        t.ok(isOtaError(error, 'DEPENDENCY_DRIFT'), name)
        t.ok(isOtaError(error) && 'path' in error.facts && 'need' in error.facts)
      }
      const left = readdirSync(own, { recursive: true, encoding: 'utf8' })
      t.absent(
        left.some((path) => path.endsWith('/ran')),
        'nothing ran'
      )
    }
    const listed = { ...sourceFiles, [recipeFile]: asFolder(await folderHash(folder)) }
    t.is(await outcome(folder, await createSignedSource(join(folder, 'whole'), listed)), 'built')
  }
)

test('S52 a source without a signed tree for this platform is not applicable', (t) => {
  const { artifact, code, text } = selectArtifact([], 'linux-x64')
  t.alike([artifact, code], [null, 'NOT_ELIGIBLE'])
  t.is(text, 'linux-x64, offered: source only, without a signed tree')
})

/** A recipe that lists a missing dependency. */
function gone(): string {
  const own = { path: 'vendor/hello.js', hash: toHex(hash([fromText(vendored)])) }
  const away = { path: 'vendor/away.tgz', hash: '00'.repeat(32) }
  return recipe({ dependencies: [own, away] })
}

function asFolder(digest: Bytes): string {
  return recipe({ dependencies: [{ path: 'vendor', hash: toHex(digest) }] })
}

async function folderHash(folder: string): Promise<Bytes> {
  writeSourceFiles(join(folder, 'as-folder'), { 'hello.js': vendored })
  return (await packTree(disk, join(folder, 'as-folder'))).treeDigest
}

test('S52 S53 signers review a source and a builder attests its output', slow, async (t) => {
  const context = new InProcessSigners(await t.tmp())
  const flags = ['--json', '-y'] as const
  await context.createNetwork(['a'], '--builder', 'acme=file:a.card', '--attest', '1')
  const repository = context.file('repository')
  const commit = createRepository(repository, sourceFiles)
  const tag = ['--git', repository, '--tag', 'v1']
  await context.must('a', 'pack', ...tag, '--into', 'file:tree', '-o', 'file:app.source')
  await context.must('a', 'pack', 'file:tree', '-o', 'file:r1.pack')
  const kind = ['--channel', 'stable', '--kind', 'code', '-o', 'file:r1.req']
  const alone = await context.run('a', 'propose', 'file:app.source', ...kind, ...flags)
  t.is(alone.exit, 2, 'a source alone signs no tree')
  const files = ['file:r1.pack', 'file:app.source']
  const { release } = await context.must('a', 'propose', ...files, ...kind)
  const review = await context.run('a', 'review', 'file:r1.req')
  for (const line of [`commit ${commit}`, 'step 1: node build.js', 'vendor/hello.js  ']) {
    t.ok(review.stdout.includes(line), line)
  }
  const answers = await context.sign('r1', 'a')
  await context.must('a', 'commit', 'file:r1.req', ...answers, '--alone')

  const attest = ['attest', String(release).slice(0, 8), '--recipe', '--alone']
  const result = await context.run('a', ...attest, ...flags)
  t.is(result.exit, 0, result.stderr)
  const { data } = last(result)!
  t.is(data['equal'], true)
  t.ok(typeof data['recipe'] === 'string')
  const both = await context.run('a', ...attest, '--build', 'file:tree', ...flags)
  t.is(both.exit, 2)
  t.is((await requireJail()).kind, jail?.kind)

  // Without a local copy, the bundle is read from the release's core.
  const packs = join(context.person('a').home, 'packs')
  for (const name of readdirSync(packs).filter((item) => item.endsWith('.bundle'))) {
    await disk.remove(join(packs, name))
  }
  const again = await context.run('a', ...attest, ...flags)
  t.is(again.exit, 0, again.stderr)
})

test('the source of a private release is encrypted, also when promoted', slow, async (t) => {
  const context = new InProcessSigners(await t.tmp())
  await context.createNetwork(['a'], '--private', '--builder', 'acme=file:a.card')
  await context.must('a', 'rekey', '--alone')
  writeSourceFiles(context.file('source'), sourceFiles)
  await context.must(
    'a',
    'pack',
    '--source',
    'file:source',
    '--into',
    'file:tree',
    '-o',
    'file:app.source'
  )
  const first = ['file:tree', '--pack', 'file:app.source', '--channel', 'staging', '--alone']
  const staged = await context.must('a', 'release', ...first)
  const packs = join(context.person('a').home, 'packs')
  await disk.remove(packs)
  const { release } = await context.must('a', 'promote', String(staged['release']), '--alone')
  await disk.remove(packs)
  const attested = await context.must('a', 'attest', String(release), '--recipe', '--alone')
  t.is(attested['equal'], true)
  await context.must('a', 'export', '--mirror', 'file:mirror')
  t.ok(readdirSync(context.file('mirror/cores')).length >= 4, 'two trees and two sources')
  t.alike(filesWith(context.file('mirror'), 'git bundle'), [])
})

test('S53 packing rejects dependency drift', slow, async (t) => {
  const context = new InProcessSigners(await t.tmp())
  writeSourceFiles(context.file('source'), { ...sourceFiles, 'vendor/more.js': 'x\n' })
  const ended = await context.run('a', 'pack', '--source', 'file:source', '-o', 'file:x', '--json')
  t.is(ended.exit, 15)
  t.is(last(ended)?.code, 'DEPENDENCY_DRIFT')
  t.absent(existsSync(context.file('x')))
  for (const args of [
    ['--tag', 'v1'],
    ['--source', 'file:source', '--git', 'file:source'],
    ['file:source', '--source', 'file:source'],
    ['--into', 'file:y']
  ]) {
    t.is((await context.run('a', 'pack', ...args, '--json')).exit, 2, args.join(' '))
  }
})

test(
  'a node builds the short form as this version and as 0.33.0 have signed it',
  slow,
  async (t) => {
    const short = JSON.stringify({
      name: 'app',
      start: ['node', 'main.js', '{state}'],
      health: '/'
    })
    for (const isUnmarked of [false, true]) {
      const folder = await t.tmp()
      const published = String(expandedOtaJson(fromText(short), { isUnmarked }))
      const signed = await createSignedSource(
        folder,
        { ...sourceFiles, 'ota.json': short },
        published
      )
      t.is(await outcome(folder, signed), 'built')
    }
  }
)
