/** Test mirrors, a loopback HTTP server for them, and stores that fetch from them. */
import type { TestContext } from 'brittle'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Facts } from '../../../../lib/core/base/errors.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { MirrorSet } from '../../../../lib/net/feed/mirror/mirror-set.ts'
import { writeMirror } from '../../../../lib/net/feed/mirror/write.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import type { Release } from '../../../support/net/feed/releases.ts'
import { openStore, type TestStore } from '../../../support/net/feed/stores.ts'
import { listenOnFreePort } from '../../../support/ports.ts'

// Requests must reach the test's own servers, whatever proxy the machine uses.
process.env['no_proxy'] = '*'

export const network = new Uint8Array(32).fill(7)

/** Writes a mirror folder containing these releases. */
export async function createMirror(t: TestContext, releases: readonly Release[]): Promise<string> {
  const folder = join(await t.tmp(), 'mirror')
  const cores = releases.flatMap(({ pack, patches }) => [
    pack,
    ...(patches === null ? [] : [patches])
  ])
  await writeMirror(disk, folder, {
    network,
    statements: [],
    evidence: [],
    cores: cores.map((source) => ({ core: source.core, blocks: () => source.blocks() })),
    keep: []
  })
  return folder
}

export type RequestHandler = (request: IncomingMessage, response: ServerResponse) => Promise<void>

export interface MirrorServer {
  readonly url: string
  /** Response body bytes sent. */
  sent: number
  requests: number
}

/** Starts a loopback HTTP server that counts requests and bytes. */
export async function serve(t: TestContext, handler: RequestHandler): Promise<MirrorServer> {
  const web: MirrorServer = { url: '', sent: 0, requests: 0 }
  const server = createServer((request, response) => {
    web.requests += 1
    const write = response.write.bind(response)
    const end = response.end.bind(response)
    response.write = ((part: Uint8Array) => {
      web.sent += part.byteLength
      return write(part)
    }) as typeof response.write
    response.end = ((part?: Uint8Array) => {
      web.sent += part?.byteLength ?? 0
      return end(part)
    }) as typeof response.end
    handler(request, response).catch(() => response.destroy())
  })
  const port = await listenOnFreePort(server)
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  return Object.assign(web, { url: `http://127.0.0.1:${port}/files` })
}

/** A static file handler with optional range support and basic authentication. */
export function files(folder: string, { ranges = true, login = '' } = {}): RequestHandler {
  const wanted = `Basic ${Buffer.from(login).toString('base64')}`
  return async (request, response) => {
    if (login !== '' && request.headers.authorization !== wanted) {
      response.writeHead(401).end(Buffer.from('no'))
      return
    }
    const path = join(folder, (request.url ?? '').replace('/files/', ''))
    const bytes = await readFile(path).catch(() => null)
    if (bytes === null) {
      response.writeHead(404).end(Buffer.from('no'))
      return
    }
    const range = /^bytes=(\d+)-(\d+)$/.exec(request.headers.range ?? '')
    if (range === null || !ranges) {
      response.writeHead(200, { 'content-length': bytes.byteLength }).end(bytes)
      return
    }
    const [from, to] = [Number(range[1]), Math.min(Number(range[2]) + 1, bytes.byteLength)]
    const headers = { 'content-range': `bytes ${from}-${to - 1}/${bytes.byteLength}` }
    response.writeHead(206, headers).end(bytes.subarray(from, to))
  }
}

export interface Client extends TestStore {
  readonly mirrors: MirrorSet
  readonly mirrorLog: { readonly event: string; readonly facts: Facts | undefined }[]
}

/** A store with these mirrors and without peers. */
export async function client(t: TestContext, ...urls: readonly string[]): Promise<Client> {
  return await clientWith(t, {}, urls)
}

export async function clientWith(
  t: TestContext,
  options: Parameters<typeof openStore>[2],
  urls: readonly string[]
): Promise<Client> {
  const mirrorLog: Client['mirrorLog'] = []
  const log = (event: string, facts?: Facts): void => {
    mirrorLog.push({ event, facts })
  }
  const ports = { clock: realClock(), random: realRandom(), disk, log }
  const mirrors = new MirrorSet(ports, { urls, network })
  await mirrors.ready()
  t.teardown(async () => await mirrors.close(), { order: 3 })
  const store = await openStore(t, join(await t.tmp(), 'store'), { mirrors, ...options })
  return { ...store, mirrors, mirrorLog }
}

export async function fetchInto(
  t: TestContext,
  { store }: Client,
  release: Release,
  options: object = {}
) {
  const into = join(await t.tmp(), 'tree')
  await store.fetchTree(release.artifact, { into, ...options })
  await verifyTree(disk, into, release.artifact)
  return into
}
