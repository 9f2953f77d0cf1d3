/**
 * Prints the CPU seconds of each call of the library, as lines of JSON. It runs in the benchmark's
 * folder while the node runs there, and takes the folder of the build to measure.
 * It leaves out `publisher.seed`, `publisher.wait`, `link.apply` and the votes.
 */
import { appendFileSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { errorMessage } from '../../../lib/core/base/errors.ts'
import type * as Library from '../../../lib/index.ts'
import type * as Updater from '../../../lib/library/updater/index.ts'
import type * as Publisher from '../../../lib/publisher/api/index.ts'
import { waitFor } from '../../support/wait.ts'
import { cpuTicks } from '../release/processes.ts'
import type { Floor } from './steps.ts'

const load = async <T>(path: string): Promise<T> =>
  (await import(pathToFileURL(join(process.argv[2] ?? '', '../lib', path)).href)) as T

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6 + cpuTicks(process.pid).reaped / 100
}

async function time<T>(name: string, floor: readonly Floor[], call: () => T): Promise<Awaited<T>> {
  const before = cpuSeconds()
  const result = await call()
  process.stdout.write(`${JSON.stringify({ name, floor, cpuS: cpuSeconds() - before })}\n`)
  return result
}

const { address } = JSON.parse(readFileSync('publisher/locks/seeder.json', 'utf8')) as {
  address: string
}
const reach = {
  network: readFileSync('publisher/network', 'utf8').trim(),
  invite: readFileSync('bench.invite', 'utf8'),
  peers: [address],
  bootstrap: [],
  host: '127.0.0.1'
} as const

async function timePublisher(): Promise<void> {
  const publisher = await time('createPublisher', ['start'], async () => {
    const { createPublisher } = await load<typeof Publisher>('publisher/api/index.js')
    return createPublisher({ home: 'publisher', network: false })
  })
  appendFileSync('site/server.cjs', '// a line for the library\n')
  const pack = await time('publisher.pack', ['list'], () =>
    publisher.pack('site', { compression: 'fast' })
  )
  const request = await time('publisher.propose', [], () =>
    publisher.propose(pack, { channel: 'library', plan: 'fast', nodes: 1 })
  )
  const passphrase = readFileSync('passphrase', 'utf8').trim()
  const signature = await time('publisher.sign', ['unlock'], () =>
    publisher.sign(request, { passphrase })
  )
  await time('publisher.commit', [], () => publisher.commit(request, [signature], { seeds: 0 }))
}

async function timeSubscription(): Promise<void> {
  const { subscribe, connect } = await time("import('upswell')", ['start'], () =>
    load<typeof Library>('bundle.js')
  )
  const link = connect({ home: 'node' })
  await time('link.status', [], () => link.status())
  await time('link.why', [], () => link.why())
  await time('link.hold', [], () => link.hold())
  await time('link.unhold', [], () => link.unhold())
  link.close()
  const options = { ...reach, channel: 'library', folder: resolve('subscription') }
  const subscription = await time('subscribe, until it has a release', ['start'], async () => {
    const opened = subscribe(options)
    await opened.ready()
    await waitFor('a release', () => opened.releases().length > 0, { timeoutMs: 60_000 })
    return opened
  })
  const id = subscription.releases()[0]?.id ?? ''
  await time('subscription.fetch', ['copy', 'hash'], () =>
    subscription.fetch(id, resolve('fetched'))
  )
  await time('subscription.suspend', [], () => subscription.suspend())
  await time('subscription.resume', [], () => subscription.resume())
  await time('subscription.close', [], () => subscription.close())
}

async function timeUpdater(): Promise<void> {
  const { openUpdater, check } = await load<typeof Updater>('library/updater/bundle.js')
  const options = { ...reach, channel: 'library', folder: resolve('updates'), background: false }
  await time('check', ['start'], () => check({ ...options, folder: resolve('checks') }))
  const first = await time('openUpdater, first install', ['copy', 'hash'], () =>
    openUpdater(options)
  )
  await time('updater.confirm', [], () => first.confirm())
  await time('updater.close', [], () => first.close())
  const updater = await time('openUpdater', [], () => openUpdater(options))
  await time('updater.check', [], () => updater.check())
  await time('updater.update', [], () => updater.update())
  await time('updater.pause', [], () => updater.pause())
  await time('updater.resume', [], () => updater.resume())
  await updater.close()
}

/** For an updater that was shipped with other files, the first release is an update. */
async function timeUpdate(): Promise<void> {
  const { openUpdater } = await load<typeof Updater>('library/updater/bundle.js')
  appendFileSync('site/server.cjs', '// a line that is not released\n')
  const options = { ...reach, channel: 'library', folder: resolve('bundled'), background: false }
  const updater = await openUpdater({ ...options, bundled: 'site' })
  try {
    const result = await time('updater.update, one line', ['copy', 'hash'], () => updater.update())
    if (updater.next === null) throw new Error(`there is no update: ${JSON.stringify(result)}`)
    await time('updater.apply', [], () => updater.apply())
    await time('updater.fail', [], () => updater.fail())
    await time('updater.skip', [], () => updater.skip())
    await time('updater.unskip', [], () => updater.unskip())
  } finally {
    await updater.close()
  }
}

for (const part of [timePublisher, timeSubscription, timeUpdater, timeUpdate]) {
  await part().catch((error: unknown) => {
    const name = `${part.name}: ${errorMessage(error)}`
    process.stdout.write(`${JSON.stringify({ name, floor: [], cpuS: null })}\n`)
  })
}
