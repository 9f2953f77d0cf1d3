// At each limit of a node's own inputs the app runs. Just above it, the input is refused.
import { existsSync, mkdirSync, readlinkSync, rmSync, statSync } from 'node:fs'
import { symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import * as limits from '../../../lib/core/base/limits.ts'
import { environmentBytes } from '../../../lib/core/base/command-limits.ts'
import { callDaemon } from '../../../lib/net/control/client.ts'
import { Site, type SiteNode } from '../../support/daemon/damage/site.ts'
import {
  buildingNodeWith,
  digestOf,
  nodeWith,
  otaJsonOf,
  packError,
  packSource,
  writeApp,
  type Variables
} from '../../support/daemon/limit-releases.ts'
import { hasGit, jail } from '../../support/host/source-fixtures.ts'

const slow = { timeout: 400_000 }
const x = (count: number): string => 'x'.repeat(count)

function variables(prefix: string, count: number, value: string): Variables {
  return Object.fromEntries(Array.from({ length: count }, (_, at) => [`${prefix}${at}`, value]))
}

/** Fills a file up to `bytes` with `filler`, after which comes a last line break. */
function padded(text: string, bytes: number, filler = '#'): string {
  return `${text}${filler.repeat(bytes - Buffer.byteLength(text) - 1)}\n`
}

/** The size of each is `over` above its limit. */
function treeFiles(over: number): Readonly<Record<string, Variables>> {
  const params = { word: { type: 'text', default: '' } }
  const env = { ...variables('VA', 49, ''), ...variables('VB', 15, x(4_096)) }
  const otaJson = otaJsonOf('1', { params, env })
  const longPath = `${x(200)}/${x(200)}/`
  return {
    'a path': { [longPath + x(limits.pathBytesMax - longPath.length + over)]: '' },
    'names in a path': { [`${'d/'.repeat(limits.pathDepthMax - 1 + over)}f`]: '' },
    '.otaignore': { '.otaignore': padded('', limits.userFileBytesMax + over) },
    'params.json': {
      'ota.json': otaJson,
      'params.json': padded('{"word":"a"}', limits.otaJsonBytesMax + over, ' ')
    },
    'ota.json': { 'ota.json': padded(otaJson, limits.otaJsonBytesMax + over, ' ') }
  }
}

const linkTarget = (over: number): string =>
  `${x(200)}/${x(200)}/${x(limits.pathBytesMax - 402 + over)}`

test('a release at the limits of a tree runs, and one above any is refused', slow, async (t) => {
  const site = await Site.create(t)
  for (const [index, [name, files]] of Object.entries(treeFiles(1)).entries()) {
    const error = await packError(site, writeApp(site, `over-${index}`, files))
    t.ok(/512 bytes|deeper than 64|65536|1048576|1 MiB/.test(error), `${name}: ${error}`)
  }
  const linked = writeApp(site, 'link')
  symlinkSync(linkTarget(1), join(linked, 'link'))
  t.ok((await packError(site, linked)).includes('512 bytes'), 'a link target')
  const large = writeApp(site, 'large', { large: '' })
  truncateSync(join(large, 'large'), limits.fileBytesMax + 1)
  t.ok((await packError(site, large)).includes('larger than 1 GiB'))

  const files: Record<string, string> = { [x(limits.pathPartBytesMax)]: '' }
  for (const part of Object.values(treeFiles(0))) Object.assign(files, part)
  // Content without a boundary is cut into chunks of the largest size.
  const folder = writeApp(site, 'full', { ...files, chunks: x(2 * limits.chunkBytesMax + 1) })
  symlinkSync(linkTarget(0), join(folder, 'link'))
  const node = await nodeWith(site, folder)
  await node.start()
  await node.serves(
    digestOf(['1'], { ...variables('VA', 49, ''), ...variables('VB', 15, x(4_096)) })
  )
  const tree = join(node.home, 'release')
  t.ok(Object.keys(files).every((path) => path[0] === '.' || existsSync(join(tree, path))))
  t.is(readlinkSync(join(tree, 'link')), linkTarget(0))
})

test('a large params.json is refused before anything is packed', slow, async (t) => {
  const site = await Site.create(t)
  const folder = writeApp(site, 'params', treeFiles(1)['params.json'])
  // Packing would refuse this name first.
  writeFileSync(join(folder, 'a:b'), '')
  t.ok((await packError(site, folder)).includes('params.json: at most'))
})

const withGit = { ...slow, skip: jail === null || !hasGit }

test('a node builds the most dependencies, and one more is refused', withGit, async (t) => {
  const site = await Site.create(t)
  const error = await packSource(site, writeApp(site, 'over'), limits.dependenciesMax + 1)
  t.ok(error.includes('at most 512'), error)
  const folder = writeApp(site, '1')
  t.is(await packSource(site, folder, limits.dependenciesMax), '')
  const node = await buildingNodeWith(site, folder)
  await node.start()
  await node.serves(digestOf(['1']))
  t.ok(node.logged('built'))
})

interface Settings {
  readonly file?: Variables
  readonly inline?: Variables
  readonly args?: readonly string[]
  readonly fileBytes?: number
  readonly configBytes?: number
}

function configure({ home }: SiteNode, settings: Settings): void {
  const { file = {}, inline = {}, args = [], fileBytes, configBytes } = settings
  const command = ['node', 'server.cjs', ...args]
  const toml = [
    `[app]\nenvFile = "app.env"\ncommand = ${JSON.stringify(command)}`,
    'health = [{ command = ["true"] }]\n[app.env]',
    ...Object.entries(inline).map(([name, value]) => `${name} = ${JSON.stringify(value)}`),
    ''
  ].join('\n')
  const lines = Object.entries(file).map(([name, value]) => `${name}='${value}'\n`)
  const write = (path: string, text: string, bytes?: number): void =>
    writeFileSync(join(home, path), bytes === undefined ? text : padded(text, bytes))
  mkdirSync(join(home, 'ota-node.toml.d'), { recursive: true })
  write('ota-node.toml.d/10-app.toml', toml, configBytes)
  write('app.env', lines.join(''), fileBytes)
}

/** Settings at every limit at once. A control character takes six bytes in JSON. */
function largestSettings(): Required<Settings> {
  const file = {
    ...variables('VA', 14, '\u0001'.repeat(limits.commandTextMax)),
    ...variables('VB', limits.envFileVariablesMax - 15, 'é"\\\n$HOME'),
    VC: 'é'.repeat(55_000)
  }
  const inline: Record<string, string> = {
    ...variables('VD', 4, x(limits.commandTextMax)),
    ...variables('VE', limits.localVariablesMax - limits.envFileVariablesMax - 5, "'"),
    VF: ''
  }
  inline['VF'] = x(limits.environmentBytesMax - environmentBytes({ ...file, ...inline }))
  const args = [x(limits.commandTextMax), ...Array<string>(limits.argumentsMax - 4).fill('a')]
  args.push(x(limits.commandBytesMax - ['node', 'server.cjs', ...args, ''].join(' ').length))
  const bytes = limits.userFileBytesMax
  return { file, inline, args, fileBytes: bytes, configBytes: bytes }
}

test('settings at every limit reach the app, and config check refuses more', slow, async (t) => {
  const site = await Site.create(t)
  site.publisher.plan = { plan: 'small' }
  const node = await nodeWith(site, writeApp(site, '1'))
  const largest = largestSettings()
  const { file, inline, args } = largest
  const tooMuch: readonly (readonly [Settings, string])[] = [
    [{ fileBytes: limits.userFileBytesMax + 1 }, 'app.env'],
    [{ configBytes: limits.userFileBytesMax + 1 }, '10-app.toml'],
    [{ file: variables('V', limits.envFileVariablesMax + 1, '') }, 'more than 160 variables'],
    [{ inline: variables('V', limits.localVariablesMax + 1, '') }, 'at most 1024'],
    [{ file: { V: x(limits.commandTextMax + 1) } }, 'V is too long'],
    [{ inline: { V: x(limits.commandTextMax + 1) } }, 'V is too long'],
    [{ file: { V: '€'.repeat(50_000) } }, 'V is too long'],
    [{ file: { V: '{tree}'.repeat(1_000) } }, 'for each placeholder'],
    [{ inline: { V: '\0' } }, 'zero byte'],
    [{ file, inline: { ...inline, VF: `${inline['VF']}x` } }, 'the environment takes'],
    [{ args: [x(limits.commandTextMax + 1)] }, 'an argument is too long'],
    [{ args: Array<string>(limits.argumentsMax - 1).fill('a') }, 'at most 256'],
    [{ args: args.with(1, 'aa') }, 'the command takes']
  ]
  for (const [settings, message] of tooMuch) {
    configure(node, settings)
    const { exit, stdout } = await node.command('config', 'check')
    t.ok(exit === 2 && stdout.includes(message), `${message}: ${stdout.slice(0, 200)}`)
  }

  configure(node, largest)
  await node.must('config', 'check')
  await node.start()
  await node.serves(digestOf(args, { ...file, ...inline }))
  t.ok(node.read('run/app.json').includes(inline['VF'] ?? ''), 'the launcher can start it alone')
})

test('the longest commands and journal lines do not stop the daemon', slow, async (t) => {
  const site = await Site.create(t)
  const node = await nodeWith(site, writeApp(site, '1'))
  await node.start()
  await node.serves(digestOf(['1']))
  const hold = async (reason: string): Promise<unknown> => {
    const request = { method: 'POST', path: '/command/hold', args: { reason } } as const
    return await callDaemon(join(node.home, 'run', 'ctl.sock'), request)
  }
  const room = limits.socketLineBytesMax - JSON.stringify({ reason: '' }).length
  await t.exception(hold(x(room + 1)), /exceeds the limit/)
  for (const letter of ['€', '"', 'a', 'b', 'c', 'd', 'e']) {
    await hold(letter.repeat(Math.floor(room / (Buffer.byteLength(JSON.stringify(letter)) - 2))))
  }
  await node.must('unhold')
  t.ok(statSync(join(node.home, 'journal')).size < limits.journalBytesMax, 'it was compacted')
  await node.stop()
  rmSync(join(node.home, 'run', 'app.json'))
  await node.start()
  await node.serves(digestOf(['1']))
  t.alike((await node.status())?.alarms.includes('JOURNAL_DAMAGED'), false)
})
