// Runs the manual's library snippets from the installed tarball, as an ordinary user.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { TestContext } from 'brittle'
import { writeTree, type TreeSpec } from '../core/artifact/trees.ts'
import { serveNode } from '../cli/served-node.ts'
import { readExamples } from '../docs/markdown-examples.ts'
import { manualPages } from '../docs/pages.ts'
import { installedProject } from './install-packed.ts'
import { fillPlaceholders, ordinaryUser, SnippetProcess } from './snippet-process.ts'
import { chatExample } from '../library/chat-instance.ts'
import { waitForDetachedChecks } from '../library/detached-checks.ts'
import { immediatePolicy, LoopbackPublisher } from '../library/loopback-publisher.ts'
import { longBakePolicy, quickSmallPolicy } from '../library/updater-helpers.ts'
import { runPublish } from './run-publish-snippet.ts'
import { waitFor } from '../wait.ts'

function codeBlocks(pages: readonly string[]): readonly string[] {
  return pages.flatMap((page) =>
    readExamples(page).flatMap((part) => (part.tag === 'block' ? [part.text] : []))
  )
}

/** From the README of 0.2.0. */
const releasedSnippet = `import { subscribe } from 'upswell'

const subscription = subscribe({ network: 'NETWORK', folder: './upswell' })

for await (const event of subscription) {
  if (event.tag === 'turn') await subscription.fetch(event.release.id, './next')
}
`

const dataFiles = 100
const immediate = { policy: immediatePolicy }
/** A stage stalls if its node is silent for three bakes, and a restart can take that many seconds. */
const outlastsKill = { policy: longBakePolicy }

/** Version 2 has the `data` folder that triggers the kill. Version 3 is bad. */
function appTree(version: number, exitsForUpdates = false): TreeSpec {
  const main = `export function start(updater) {
    if (${version} === 3) throw new Error('bad release')
    console.log('runs ${version}')
    if (${exitsForUpdates}) updater.on('update', () => updater.close())
  }`
  const data = Array.from(
    { length: version === 2 ? dataFiles : 0 },
    (_, i) => [`data/${i}`, `${i}`] as const
  )
  return { 'main.mjs': main, ...Object.fromEntries(data) }
}

function leftovers({ folder }: SnippetProcess): readonly string[] {
  const parents = ['.', 'releases', 'updates/versions'].map((name) => join(folder, name))
  const names = parents.filter((path) => existsSync(path)).flatMap((path) => readdirSync(path))
  return names.filter((name) => name.endsWith('.partial'))
}

/** A snippet without an invite can report only in an open network. */
async function publisherFor(t: TestContext, snippet: string): Promise<LoopbackPublisher> {
  return snippet.includes("'INVITE'")
    ? await LoopbackPublisher.create(t)
    : await LoopbackPublisher.create(t, 'none', 'open')
}

async function runLauncher(t: TestContext, folder: string, snippet: string): Promise<void> {
  const publisher = await publisherFor(t, snippet)
  const app = new SnippetProcess(t, folder, fillPlaceholders(snippet, publisher))
  const exits = !/subscribe|apply|close/.test(snippet)
  await publisher.release(1, appTree(1, exits), immediate)
  for (const bundled of ['app', 'out/app'])
    await writeTree(join(folder, bundled), appTree(1, exits))
  await app.runUntil(() => app.output.includes('runs 1'))
  const second = await publisher.release(2, appTree(2, exits), outlastsKill)
  await app.runUntil(() => app.output.includes('runs 2'))
  t.alike(
    app.exits.filter((exit) => exit !== 0),
    ['SIGKILL'],
    `it recovered from the kill: ${app.output}`
  )
  t.alike(leftovers(app), [])

  const bad = await publisher.release(3, appTree(3), {
    policy: longBakePolicy,
    supersedes: second.id
  })
  await app.runUntil(() => publisher.reports(bad.id).some(({ kind }) => kind === 'failed'))
  await app.stop()
  // The restart also tests the bundler recipe.
  const [, ...command] =
    codeBlocks(manualPages())
      .find((text) => text.startsWith('npx esbuild'))
      ?.trim()
      .split(' ') ?? []
  if (exits) {
    execFileSync(resolve('node_modules/.bin', command[0] ?? ''), command.slice(1), {
      cwd: folder,
      stdio: 'pipe'
    })
    app.script = 'out/launcher.mjs'
  }
  app.output = ''
  await app.runUntil(() => app.output.includes('\n'))
  t.is(app.output, 'runs 2\n', 'the bad release was reported and rolled back')
  await app.stop()
}

async function runTool(t: TestContext, folder: string, snippet: string): Promise<void> {
  const publisher = await publisherFor(t, snippet)
  const source = fillPlaceholders(snippet, publisher).replace("'detached'", '$&, intervalMs: 1')
  const app = new SnippetProcess(t, folder, source)
  const result = join(folder, 'updates/last-check.json')
  const runAndCheck = async (): Promise<string> => {
    rmSync(result, { force: true })
    const output = await app.runOnce()
    await waitFor('the detached check', () => existsSync(result))
    await waitForDetachedChecks(join(folder, 'updates'))
    return output
  }
  await publisher.release(1, appTree(1), immediate)
  t.is(await runAndCheck(), 'runs 1\n')
  const bad = await publisher.release(2, appTree(3), outlastsKill)
  t.is(await runAndCheck(), 'runs 1\n')
  t.ok((await runAndCheck()).includes('bad release'))
  await publisher.waitForReport(bad.id, ({ failures }) => failures === 1)
  await publisher.release(3, appTree(4), { policy: longBakePolicy, supersedes: bad.id })
  await runAndCheck()
  t.is(await runAndCheck(), 'runs 4\n', 'the crash was reported without another run, and fixed')
}

/** Like `appTree`, as data whose validation fails in version 3. */
function dataTree(version: number): TreeSpec {
  const validate = { run: ['node', '-e', `process.exit(${version === 3 ? 1 : 0})`] }
  return { ...appTree(version), 'ota.json': JSON.stringify({ ota: 1, name: 'site', validate }) }
}

async function runData(t: TestContext, folder: string, snippet: string): Promise<void> {
  const publisher = await publisherFor(t, snippet)
  const app = new SnippetProcess(t, folder, fillPlaceholders(snippet, publisher))
  const main = join(folder, snippet.includes('./site') ? 'site' : 'updates/current', 'main.mjs')
  const shows = (version: number): boolean =>
    existsSync(main) && readFileSync(main, 'utf8').includes(`runs ${version}`)
  await publisher.release(1, dataTree(1), immediate)
  await app.runUntil(() => shows(1))
  const second = await publisher.release(2, dataTree(2), outlastsKill)
  await app.runUntil(() => app.exits.length > 0)
  t.ok(shows(1), 'the kill left the first release in place')
  await app.runUntil(() => shows(2))
  const fields = { policy: longBakePolicy, supersedes: second.id }
  const bad = await publisher.release(3, dataTree(3), fields)
  await app.runUntil(() => publisher.reports(bad.id).some(({ kind }) => kind === 'failed'))
  t.ok(shows(2), 'the invalid data was reported and never used')
  t.alike(app.exits, ['SIGKILL'], app.output)
  await app.stop()
}

async function runCheck(t: TestContext, folder: string, snippet: string): Promise<void> {
  const publisher = await publisherFor(t, snippet)
  const app = new SnippetProcess(t, folder, fillPlaceholders(snippet, publisher))
  await publisher.release(1, appTree(1), immediate)
  t.is(await app.runOnce(), 'up-to-date undefined there is no newer release\n')
  await publisher.release(2, appTree(2), immediate)
  await publisher.abort((await publisher.release(3, appTree(3), immediate)).id)
  t.is(await app.runOnce(), 'available 1.0.2 the release may be installed now\n')
}

async function runConnect(t: TestContext, folder: string, snippet: string): Promise<void> {
  const home = await t.tmp()
  await serveNode(t, home)
  if (ordinaryUser.uid !== undefined) execFileSync('chown', ['-R', `${ordinaryUser.uid}`, home])
  const app = new SnippetProcess(t, folder, snippet.replace('/srv/demo', home))
  await app.runUntil(() => app.output.includes('waiting: '))
  t.ok(app.output.startsWith('1.0.0 runs'), app.output)
  await app.stop()
}

async function runReleased(t: TestContext, folder: string): Promise<void> {
  const publisher = await LoopbackPublisher.create(t, 'none', 'open')
  const app = new SnippetProcess(t, folder, fillPlaceholders(releasedSnippet, publisher))
  const main = join(folder, 'next/main.mjs')
  await publisher.release(1, appTree(1))
  await app.runUntil(() => existsSync(main))
  await publisher.release(2, appTree(2), { policy: quickSmallPolicy(1, 500) })
  await app.runUntil(() => app.exits.length > 0)
  t.alike(readdirSync(join(folder, 'next')), ['main.mjs'], 'the kill left the first release whole')
  await app.runUntil(() => readFileSync(main, 'utf8').includes('runs 2'))
  t.is(readdirSync(join(folder, 'next/data')).length, dataFiles)
  t.alike(app.exits, ['SIGKILL'])
  await app.stop()
}

function runnerFor(snippet: string): typeof runLauncher {
  if (snippet.includes('{ createPublisher }')) return runPublish
  if (snippet.includes('{ connect }')) return runConnect
  if (snippet.includes('{ check }')) return runCheck
  if (snippet.includes("'detached'")) return runTool
  return snippet.includes('main.mjs') ? runLauncher : runData
}

/** Runs the snippets of `pages`, and with `released` that of 0.2.0. Returns their number. */
export async function runSnippets(
  t: TestContext,
  pages: readonly string[],
  { released = false } = {}
): Promise<number> {
  const project = installedProject(t)
  // Examples of `upswell/app` are fragments of a program that a node runs.
  const all = codeBlocks(pages).filter((text) => /from 'upswell(?!\/app')/.test(text))
  // The chat needs several instances, and two launchers need Bare or an executable. They have tests of their own.
  const snippets = new Set(
    all.filter((text) => text !== chatExample() && !/import\.meta\.asset|execPath/.test(text))
  )
  const runs = [...snippets].map(async (snippet, i) => {
    await runnerFor(snippet)(t, join(project, `snippet-${i}`), snippet)
  })
  if (released) runs.push(runReleased(t, join(project, 'released')))
  for (const result of await Promise.allSettled(runs))
    if (result.status === 'rejected') t.fail(String(result.reason))
  return runs.length
}
