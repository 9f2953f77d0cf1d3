/** Releases and nodes for the tests of input limits. */
import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fromText, toHex } from '../../../lib/core/base/bytes.ts'
import { recipeFile } from '../../../lib/core/records/build-recipe.ts'
import { hash } from '../../../lib/core/trust/hash.ts'
import { createRepository, recipe } from '../host/source-fixtures.ts'
import type { Site, SiteNode } from './damage/site.ts'

/** Responds with a digest of its arguments and of the variables whose names begin with `V`. */
const server = `const names = Object.keys(process.env).filter((name) => name[0] === 'V').sort()
const seen = [process.argv.slice(2), names.map((name) => [name, process.env[name]])]
const digest = require('crypto').createHash('sha256').update(JSON.stringify(seen)).digest('hex')
require('http').createServer((_, reply) => reply.end(digest)).listen(process.env.PORT, '127.0.0.1')
`

export type Variables = Readonly<Record<string, string>>

/** The response of the app if it has exactly these arguments and variables. */
export function digestOf(args: readonly string[], env: Variables = {}): string {
  const sorted = Object.entries(env).toSorted(([a], [b]) => (a < b ? -1 : 1))
  return createHash('sha256')
    .update(JSON.stringify([args, sorted]))
    .digest('hex')
}

export function otaJsonOf(version: string, fields: object = {}): string {
  return JSON.stringify({
    ota: 1,
    name: 'limits',
    version,
    start: ['node', 'server.cjs', version],
    listen: [{ name: 'http', default: '127.0.0.1:8080' }],
    health: { probe: { http: 'http:/' }, badFor: 60 },
    handover: { class: 'overlap', proxy: 'bytes', warm: 0.1, observe: 0.1, linger: 0 },
    state: { class: 'none' },
    ...fields
  })
}

/** Writes the app with further files, and returns its folder. */
export function writeApp(site: Site, name: string, files: Variables = {}): string {
  const folder = site.publisher.signers.file(`app-${name}`)
  const all = { 'server.cjs': server, 'ota.json': otaJsonOf(name), ...files }
  for (const [path, text] of Object.entries(all)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
  return folder
}

/** Publishes a folder, and gives it to a new node that has not started yet. */
export async function nodeWith(
  site: Site,
  folder: string,
  source: string | null = null
): Promise<SiteNode> {
  const node = site.node()
  await site.publisher.commit('limits', folder, source)
  await site.publisher.signers.must('a', 'export', '-o', `${folder}.bundle`)
  await node.must('join', site.invite, '--slot', '1')
  await node.must('import', `${folder}.bundle`)
  return node
}

/** The error with which packing fails, or "" if it succeeds. */
export async function packError({ publisher }: Site, folder: string): Promise<string> {
  const { exit, stderr } = await publisher.signers.run('a', 'pack', folder, '-o', `${folder}.pack`)
  return exit === 0 ? '' : stderr
}

/** Commits the app in `folder` with a recipe, and packs it. Returns the error, or "". */
export async function packSource(site: Site, folder: string, dependencyCount = 0): Promise<string> {
  const paths = Array.from({ length: dependencyCount }, (_, index) => `vendor/${index}`)
  const dependencies = paths.map((path) => ({ path, hash: toHex(hash([fromText(path)])) }))
  const steps = [['sh', '-c', 'mkdir dist; cp server.cjs ota.json dist']]
  const vendored = Object.fromEntries(paths.map((path) => [path, path]))
  createRepository(folder, { ...vendored, [recipeFile]: recipe({ steps, dependencies }) })
  const flags = ['--git', folder, '--tag', 'v1', '--into', `${folder}.tree`]
  const packed = await site.publisher.signers.run('a', 'pack', ...flags, '-o', `${folder}.source`)
  return packed.exit === 0 ? '' : packed.stderr
}

/** After `packSource`: a node that will build the release itself, and has not started yet. */
export async function buildingNodeWith(site: Site, folder: string): Promise<SiteNode> {
  const node = await nodeWith(site, `${folder}.tree`, `${folder}.source`)
  mkdirSync(join(node.home, 'ota-node.toml.d'))
  writeFileSync(join(node.home, 'ota-node.toml.d/10-build.toml'), '[policy]\nbuild = true\n')
  return node
}
