/**
 * An app that reads its orders when it starts, and rewrites their file before it confirms each new
 * one. Two copies of it that run at once lose orders. Its `ota.json` has the short form.
 */
import * as fs from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'brittle'
import { plainOtaJson } from '../../../lib/core/artifact/plain-ota-json.ts'
import type { CutoverState } from '../../../lib/core/cutover/state.ts'
import { runtimeFolder } from '../../../lib/host/container/job.ts'
import { readDataHistory } from '../../../lib/host/deploy/state/data-history.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { removeTree } from '../remove-tree.ts'
import { busyboxFiles, writeImageTree } from './image-tree.ts'
import type { CustomRelease } from './test-daemon.ts'
import { newHome, requestApp, TestHost } from './test-host.ts'

export const places = ['state', 'home', 'persist', 'volume'] as const
export type Place = (typeof places)[number]

export interface OrdersRelease {
  /** Runs before the app reads its orders: JavaScript with `fs` and `file`, or `sh` in an image. */
  readonly atStart?: string
  readonly ota?: object
  readonly handover?: object
}

const server = (atStart: string): string => `
const fs = require('node:fs')
const file = (process.argv[2] ?? process.env.HOME) + '/orders'
${atStart}
let orders = fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : ''
require('node:http').createServer(({ url }, response) => {
  const [, order] = url.split('?')
  if (order === undefined) return response.end(orders)
  orders += order + '\\n'
  fs.writeFileSync(file + '.tmp', orders)
  fs.renameSync(file + '.tmp', file)
  response.end('saved')
}).listen(process.env.PORT, '127.0.0.1')`

const script = `#!/bin/sh
if [ -z "$QUERY_STRING" ]; then printf '\\r\\n'; exec cat /tmp/orders; fi
echo "$QUERY_STRING" >> /tmp/orders && cp /tmp/orders /data/$$.tmp && mv /data/$$.tmp /data/orders &&
  printf '\\r\\nsaved'`

function writeRelease(tree: string, place: Place, release: OrdersRelease): void {
  const { atStart = '', ota, handover } = release
  const fields = {
    state: { start: ['node', 'server.cjs', '{state}'] },
    home: { start: ['node', 'server.cjs'] },
    persist: { start: ['node', 'server.cjs', 'data'], persist: { folders: ['data'] } },
    volume: { image: {} }
  }[place]
  fs.mkdirSync(tree)
  if (place === 'volume') {
    const serve = 'cat /data/orders > /tmp/orders; exec httpd -f -p 127.0.0.1:$PORT -h /www'
    const files = { ...busyboxFiles(), 'www/cgi-bin/orders': { text: script, mode: 0o755 } }
    const cmd = ['sh', '-c', `${atStart}\n${serve}`]
    writeImageTree(tree, files, { cmd, env: ['LD_LIBRARY_PATH=/lib'], volumes: ['/data'] })
  } else fs.writeFileSync(join(tree, 'server.cjs'), server(atStart))
  const timers = { warm: 0.3, observe: 0.2, linger: 0, ...handover }
  const common = { name: 'shop', listen: '127.0.0.1:0', health: '/cgi-bin/orders' }
  const checks = { shadow: { policy: 'off' }, network: { policy: 'off' } }
  const text = JSON.stringify({ ...common, ...checks, handover: timers, ...fields, ...ota })
  fs.writeFileSync(join(tree, 'ota.json'), plainOtaJson(Buffer.from(text)))
}

export function isSettled({ op, slots }: CutoverState): boolean {
  return (
    op === null && [slots.a, slots.b].flatMap((slot) => slot?.status ?? []).join() === 'healthy'
  )
}

export type OrdersNode = Awaited<ReturnType<typeof openOrdersNode>>

/** A real launcher and deployer, whose releases are named by one letter. The first is installed. */
export async function openOrdersNode(
  t: TestContext,
  place: Place,
  releases: Readonly<Record<string, OrdersRelease>>
) {
  const home = await newHome(t)
  const laid = new Map<string, CustomRelease>()
  for (const [letter, release] of Object.entries(releases)) {
    const folder = join(home, '..', letter)
    writeRelease(folder, place, release)
    laid.set(letter.repeat(52), { folder, kind: 'code' })
  }
  const host = new TestHost(t, home, { laid })
  if (place === 'volume') t.teardown(() => removeTree(runtimeFolder(home)))
  await host.start()
  const settled = async (): Promise<CutoverState> => await host.daemon.until(isSettled)
  /** Returns the letter of the release that runs afterwards. */
  const install = async (letter: string): Promise<string | undefined> => {
    await host.daemon.upgradeTo(letter.repeat(52))
    return (await settled()).pointer?.release[0]
  }
  await install(Object.keys(releases)[0] ?? '')
  return {
    home,
    host,
    settled,
    install,
    save: async (order: string) =>
      (await requestApp(host.daemon, `/cgi-bin/orders?${order}`)) === 'saved',
    orders: async () => (await requestApp(host.daemon, '/cgi-bin/orders')).split('\n').slice(0, -1),
    history: async () => (await readDataHistory(realDisk(), home)).map(({ text }) => text)
  }
}
