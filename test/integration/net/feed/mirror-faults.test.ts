// Mirrors that corrupt, oversend, stall, truncate or redirect are dropped and their data ignored.
import test from 'brittle'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { listProblems } from '../../../../lib/core/problems/list.ts'
import { MirrorSet } from '../../../../lib/net/feed/mirror/mirror-set.ts'
import { writeMirror } from '../../../../lib/net/feed/mirror/write.ts'
import type { PeerAlarm } from '../../../../lib/net/feed/peers/peer-selector.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { coreTableBytes } from '../../../../lib/core/records/mirror.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import { release, spec, type Release } from '../../../support/net/feed/releases.ts'
import {
  client,
  fetchInto,
  files,
  clientWith,
  createMirror,
  network,
  serve,
  type RequestHandler
} from './mirror-server.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { makeRow } from '../../../support/publisher/dashboard/samples.ts'
import { until } from '../../../support/wait.ts'
import { codeOf } from '../../../support/error-code.ts'

const idleConsumer = {
  wants: () => [],
  take: async () => true,
  wantsEvidence: () => false,
  takeEvidence: () => true,
  hasPeers: () => true
}

interface FaultCase {
  readonly name: string
  readonly code: string
  readonly answer: (folder: string, built: Release, elsewhere: string) => RequestHandler
}

const corrupting = (change: (bytes: Buffer, table: number) => Buffer) => {
  return (folder: string, built: Release): RequestHandler => {
    const right = files(folder)
    return async (request, response) => {
      const path = join(folder, (request.url ?? '').replace('/files/', ''))
      if (!path.endsWith(toZ32(built.artifact.tree.key))) return await right(request, response)
      const bytes = await readFile(path)
      const other = change(Buffer.from(bytes), coreTableBytes(built.artifact.tree.blocks))
      const copy = join(folder, 'spoilt')
      await writeFile(copy, other)
      request.url = '/files/spoilt'
      await right(request, response)
    }
  }
}

const faultCases: readonly FaultCase[] = [
  {
    name: 'a corrupt block',
    code: 'HASH_MISMATCH',
    answer: corrupting((bytes, table) => {
      bytes[table + 10]! ^= 1
      return bytes
    })
  },
  {
    name: 'the table of another core',
    code: 'HASH_MISMATCH',
    answer: corrupting((bytes) => {
      bytes[20]! ^= 1
      return bytes
    })
  },
  {
    name: 'sizes that are not those of the core',
    code: 'LENGTH_EXCEEDED',
    answer: corrupting((bytes) => {
      bytes.writeUInt32LE(0xffffffff, 0)
      return bytes
    })
  },
  {
    name: 'a file that ends early',
    code: 'INCOMPLETE',
    answer: corrupting((bytes, table) => bytes.subarray(0, table + 10))
  },
  {
    name: 'a redirect elsewhere',
    code: 'UNSUPPORTED',
    answer: (_folder, _built, elsewhere) => async (_, response) => {
      response.writeHead(302, { location: `${elsewhere}/secret` }).end()
    }
  },
  {
    name: 'a server error',
    code: 'NO_PEERS',
    answer: () => async (_, response) => {
      response.writeHead(503).end()
    }
  },
  {
    name: 'a connection that is cut',
    code: 'NO_PEERS',
    answer: () => async (_, response) => {
      response.destroy()
    }
  }
]

test('a faulty mirror is dropped and logged, and the next one is used', async (t) => {
  const built = await release(await t.tmp(), spec(1, 100_000))
  const tries = faultCases.map(async ({ name, code, answer }) => {
    const folder = await createMirror(t, [built])
    const right = await serve(t, files(folder))
    const wrong = await serve(t, answer(folder, built, right.url))
    const alarms: PeerAlarm[] = []
    const clock = new DrivenClock()
    const alone = await clientWith(t, { clock, stallMs: 30_000 }, [wrong.url])
    const onAlarm = (alarm: PeerAlarm): void => {
      alarms.push(alarm)
    }
    const failure = codeOf(fetchInto(t, alone, built, { onAlarm }))
    await clock.tickUntilSettled(until(() => alone.mirrors.views()[0]?.dropped !== null))
    t.is(await clock.advanceUntilSettled(failure), 'NO_PEERS', name)
    t.is(alone.mirrors.views()[0]?.dropped?.code, code, name)
    const dropped = alone.mirrorLog.find(({ event }) => event === 'mirror-dropped')
    t.is(dropped?.facts?.['mirror'], wrong.url)
    t.is(alarms.length, code === 'HASH_MISMATCH' ? 1 : 0)
    await fetchInto(t, await client(t, wrong.url, right.url), built)
  })
  await Promise.all(tries)
})

test('a mirror that fails is a problem until it has been read again', async (t) => {
  const right = files(await createMirror(t, []))
  let isDown = true
  const good = await serve(t, right)
  const failing = await serve(t, async (request, response) =>
    isDown ? void response.writeHead(404).end() : await right(request, response)
  )
  const clock = new DrivenClock()
  const ports = { clock, random: { ...realRandom(), next: () => 0.5 }, disk, log: noop }
  const mirrors = new MirrorSet(ports, { urls: [good.url, failing.url], network })
  await mirrors.ready()
  t.teardown(async () => await mirrors.close())
  const problems = () => {
    const nodes = [makeRow('web-1', { faults: { parts: mirrors.faults } })]
    const channel = { channel: 'stable', releases: [], rollout: null, inService: null, nodes }
    return listProblems({ channels: [channel] }).map(({ kind, text }) => `${kind}: ${text}`)
  }
  mirrors.follow(idleConsumer)
  // Each step ends with a poll, so that no request runs into its timeout.
  await clock.advance(2_001)
  await until(() => problems().length > 0)
  t.alike(problems(), ['parts: cannot use its mirror 2 (INCOMPLETE); the node keeps trying'])
  isDown = false
  await clock.advance(10 * MINUTE)
  await until(() => problems().length === 0)
  t.is(failing.requests, 2, 'it was tried again')
})

test('an oversized mirror response is cut off', async (t) => {
  const built = await release(await t.tmp(), spec(1, 100_000))
  const folder = await createMirror(t, [built])
  const right = files(folder)
  const web = await serve(t, async (request, response) => {
    if (request.url !== '/files/index') return await right(request, response)
    response.writeHead(200)
    // Paced, so that the count reflects what the client reads and not the kernel's send buffer.
    const flood = (): void => {
      if (response.destroyed) return
      response.write(Buffer.alloc(65_536))
      setTimeout(flood, 1)
    }
    flood()
  })
  const node = await client(t, web.url)
  node.mirrors.follow(idleConsumer)
  await until(() => node.mirrors.views()[0]?.dropped !== null)
  t.is(node.mirrors.views()[0]?.dropped?.code, 'LENGTH_EXCEEDED')
  t.ok(web.sent < 4_000_000, `${web.sent} bytes were sent`)
})

test('a mirror that stalls before or during its response times out', async (t) => {
  const silent = await serve(t, async () => await Promise.resolve())
  const slow = await serve(t, async (_, response) => {
    response.writeHead(200)
    response.write(Buffer.alloc(10))
    await Promise.resolve()
  })
  const real = realClock()
  // A minute passes in less than a second.
  const clock: Clock = { ...real, after: (delayMs, fn) => real.after(delayMs / 80, fn) }
  const ports = { clock, random: realRandom(), disk, log: () => undefined }
  const mirrors = new MirrorSet(ports, { urls: [silent.url, slow.url], network })
  await mirrors.ready()
  mirrors.follow(idleConsumer)
  await until(() => mirrors.views().every(({ dropped }) => dropped !== null))
  t.alike(
    mirrors.views().map(({ dropped }) => dropped?.code),
    ['TIMEOUT', 'TIMEOUT']
  )
  await mirrors.close()
})

test('invalid URLs are rejected, and closing cancels open requests', async (t) => {
  const silent = await serve(t, async () => await Promise.resolve())
  const ports = { clock: realClock(), random: realRandom(), disk, log: () => undefined }
  for (const url of ['mirror', 'ftp://host/x', 'https://host/x?y', './folder', '']) {
    await t.exception(() => new MirrorSet(ports, { urls: [url], network }), url)
  }
  const mirrors = new MirrorSet(ports, { urls: [silent.url], network })
  await mirrors.ready()
  mirrors.follow(idleConsumer)
  await until(() => silent.requests > 0)
  await mirrors.close()
  t.is(mirrors.views()[0]?.dropped, null, 'the mirror is not dropped')
})

test('a mirror with the wrong network or forged statements is dropped', async (t) => {
  const folder = await createMirror(t, [])
  const statement = new Uint8Array(40).fill(3)
  const id = { type: 2, id: new Uint8Array(32).fill(8), a: 1, b: 1, sigs: 2 }
  const parts = { network, evidence: [], cores: [], keep: [] }
  await writeMirror(disk, folder, { ...parts, statements: [{ id, bytes: statement }] })
  const foreign = await createMirror(t, [])
  const other = { ...parts, network: new Uint8Array(32).fill(6), statements: [] }
  await writeMirror(disk, foreign, other)
  const seen: Uint8Array[] = []
  const consumer = {
    ...idleConsumer,
    wants: (ids: readonly { readonly id: Uint8Array }[]) => ids.map((built) => built.id),
    take: async (bytes: Uint8Array) => {
      seen.push(bytes)
      return await Promise.resolve(false)
    }
  }
  const node = await client(t, folder, foreign, join(folder, 'nowhere'))
  node.mirrors.follow(consumer)
  await until(() => node.mirrors.views().every(({ dropped }) => dropped !== null))
  t.alike(
    node.mirrors.views().map(({ dropped }) => dropped?.code),
    ['HASH_MISMATCH', 'WRONG_NETWORK', 'NO_PEERS']
  )
  t.is(seen.length, 1, 'validated once')
})
