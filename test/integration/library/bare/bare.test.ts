// `subscribe` and the updater on the real Bare runtime, against a publisher on Node.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import * as library from '../../../../lib/index.ts'
import * as updaterLibrary from '../../../../lib/library/updater/index.ts'
import { disk, prose } from '../../../support/core/artifact/trees.ts'
import { bareProject, runScript, skipWithoutBare } from '../../../support/library/bare.ts'
import { installVersions, offlineOptions } from '../../../support/library/installed-folder.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'
import { appOptions, longBakePolicy } from '../../../support/library/updater-helpers.ts'
import { release, spec } from '../../../support/net/feed/releases.ts'

function launcher(options: object, code: string): string {
  return `import { openUpdater } from 'upswell/updater'
    const log = (event, facts) => /fetched|[-_]failed/i.test(event) && console.log(facts.route ?? facts.text, ...[facts.code].filter(Boolean))
    const updater = await openUpdater({ ...${JSON.stringify(options)}, log })
    console.log(updater.current.label);
    ${code}`
}

function subscriber(publisher: LoopbackPublisher, options: object): string {
  const { background: _, ...shared } = appOptions(publisher)
  return `import { subscribe } from 'upswell'
    const subscription = subscribe(${JSON.stringify({ ...shared, ...options })})
    const { release } = await subscription.once('turn')
    const result = await subscription.fetch(release.id, 'tree').catch((error) => error)
    console.log(result?.message ?? release.label)
    await subscription.close()`
}

test('Bare gets the same exports, and its globals stay as they are', socketTimeout, async (t) => {
  if (skipWithoutBare(t)) return
  const project = await bareProject(t, 'bare-node-runtime')
  const list = `console.log(Object.keys({ ...require('upswell'), ...require('upswell/updater') }).sort().join())`
  const expected = Object.keys({ ...library, ...updaterLibrary }).toSorted()
  const alone = await runScript(
    project,
    `const before = Reflect.ownKeys(globalThis).length; ${list}
    console.log(Reflect.ownKeys(globalThis).length - before)`
  )
  t.alike(alone.lines, [expected.join(), '0'], alone.stderr)
  // This makes Bare claim a version of Node, and check it against `engines`.
  const asNode = await runScript(project, `require('bare-node-runtime/global'); ${list}`)
  t.alike(asNode.lines, [expected.join()], asNode.stderr)
})

test('the updater installs a release, patches it and reports', socketTimeout, async (t) => {
  if (skipWithoutBare(t)) return
  const [project, publisher] = [await bareProject(t), await LoopbackPublisher.create(t)]
  const options = { ...appOptions(publisher), invite: publisher.invite() }
  const source = launcher(
    options,
    `const { version } = await import(updater.url('main.mjs'))
    console.log(version)
    await updater.confirm(); await updater.update(); await updater.close()`
  )
  const first = await release(project, { ...files(1), 'ota.json': dataJson() })
  const one = await publisher.releaseWithPatches(1, first, { policy: longBakePolicy })
  const installed = await runScript(project, source)
  t.alike(installed.lines, ['chunks', '1.0.1', 'v1'], installed.stderr)

  // So much new text is decompressed as a stream. `requires.node` does not apply on Bare.
  const needsNode = dataJson({ requires: { node: '>=99' } })
  const grown = { ...files(2), 'ota.json': needsNode, 'new.txt': prose(2_200_000, 3) }
  const second = await release(project, grown, [first])
  const fields = { policy: longBakePolicy, supersedes: one.id }
  const two = await publisher.releaseWithPatches(2, second, fields)
  const patched = await runScript(project, source)
  t.alike(patched.lines, ['1.0.1', 'v1', 'patch'], patched.stderr)
  const upgraded = await runScript(project, source)
  t.alike([upgraded.lines, upgraded.end, upgraded.stderr], [['1.0.2', 'v2'], 0, ''])
  await verifyTree(disk, join(options.folder, 'versions', two.name), second.artifact)
  t.is(publisher.reports(two.id).length, 1, 'the publisher has its report')
})

function files(version: number) {
  return { ...spec(version, 2_000_000), 'main.mjs': `export const version = 'v${version}'` }
}

function dataJson(fields: object = {}): string {
  return JSON.stringify({ ota: 1, name: 'app', ...fields })
}

test('a run that ends badly counts as it does on Node', socketTimeout, async (t) => {
  if (skipWithoutBare(t)) return
  const project = await bareProject(t)
  const confirm = 'await updater.confirm();'
  const throws = 'setTimeout(() => { throw new Error("broken") });'
  const handles = `(globalThis.Bare ?? process).on('uncaughtException', () => {});`
  const endings = [
    ['staged', throws, '2 1'],
    ['staged', `${handles} ${throws} ${confirm}`, '2 2'],
    ['confirmed', `${confirm} await updater.close(); ${throws}`, '2 2 2 1'],
    ['confirmed', `${confirm} await updater.close(); Promise.reject(new Error())`, '2 2 2 1'],
    ['confirmed', `${confirm} await updater.close()`, '2 2 2 2']
  ] as const
  for (const [second, code, expected] of endings) {
    const folder = await t.tmp()
    installVersions(folder, second)
    const source = launcher({ ...offlineOptions, background: false, folder }, code)
    const runs = []
    for (const _ of expected.split(' ')) runs.push(await runScript(project, source))
    t.is(runs.map(({ lines }) => lines[0]?.[0]).join(' '), expected, `${second}: ${code}`)
    if (code !== throws) continue
    t.is(runs[0]!.end, 'SIGABRT', 'the app ends as it would without the updater')
    t.ok(runs[0]!.stderr.includes('Error: broken'))
  }
})

test('subscribe downloads over TCP, and runs the validate command', socketTimeout, async (t) => {
  if (skipWithoutBare(t)) return
  const text = prose(100_000, 1)
  for (const [run, expected] of [
    [['node', '-e', 'require("fs").readFileSync("text")'], /^1\.0\.1$/],
    [['sh', '-c', 'echo wrong >&2; exit 3'], /code 3\nwrong$/],
    [['missing-program'], /code 127/]
  ] as const) {
    const project = await bareProject(t)
    const publisher = await LoopbackPublisher.create(t, 'none', 'enrolled', 0)
    const json = Buffer.from(`\uFEFF${dataJson({ validate: { run } })}`, 'utf16le')
    await publisher.release(1, { 'ota.json': json, text }, { policy: longBakePolicy })
    const ended = await runScript(project, subscriber(publisher, { peers: [publisher.tcpAddress] }))
    t.ok(expected.test(ended.lines.join('\n')), `${ended.lines.join('\n')}${ended.stderr}`)
    if (run[0] === 'node') t.ok(readFileSync(join(project, 'tree/text')).equals(text))
  }
})

test('what needs Node is refused with a clear error', socketTimeout, async (t) => {
  if (skipWithoutBare(t)) return
  const project = await bareProject(t)
  const detached = JSON.stringify({ ...offlineOptions, folder: 'updates', background: 'detached' })
  const { lines, stderr } = await runScript(
    project,
    `const show = async (run) => { try { await run() } catch (e) { console.log(e.code, /Bare/.test(e.message)) } }
    show(() => require('upswell').connect({}))
    show(() => require('upswell/publish'))
    show(() => require('upswell/updater').openUpdater(${detached}))`
  )
  t.alike(lines, Array(3).fill('HOST_UNSUPPORTED true'), stderr)
})
