/** Takes an app with files of its own through upgrades, restarts, rollbacks and kills, under writes. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestContext } from 'brittle'
import { orNull } from '../../../lib/core/base/errors.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { removeTree } from '../remove-tree.ts'
import { cannotRunContainers } from './image-tree.ts'
import { openOrdersNode, places, type OrdersNode, type Place } from './orders-app.ts'

const stepsPerHistory = 4
const goodReleases = 'abcdefgh'.split('')
const badReleases = 'mnopqrs'.split('')

interface Run {
  readonly node: OrdersNode
  readonly good: string[]
  readonly bad: string[]
  /** When a fault strikes. */
  readonly delayMs: number
}

async function killApp({ node }: Run): Promise<void> {
  const { daemon } = node.host
  const { slots } = await daemon.deployer.view()
  const pid = slots[daemon.state?.live ?? 'a']?.pid
  if (typeof pid !== 'number') return
  process.kill(pid, 'SIGKILL')
  await daemon.until((state) => state.slots[state.live]?.status !== 'healthy')
}

/** The node takes up the release again, as it would at its next turn. */
async function interruptUpgrade({ node, good, delayMs }: Run, isReboot: boolean): Promise<void> {
  const letter = String(good.shift())
  await node.host.daemon.upgradeTo(letter.repeat(52))
  await sleep(delayMs)
  if (isReboot) await node.host.stop()
  await node.host.start()
  if (node.host.daemon.state?.op?.state !== 'waiting') return
  await node.host.daemon.until(({ slots, live }) => slots[live]?.status === 'healthy')
  await node.install(letter)
}

const steps: Readonly<Record<string, (run: Run) => Promise<unknown>>> = {
  upgrade: async ({ node, good }) => await node.install(String(good.shift())),
  'bad release': async ({ node, bad }) => await node.install(String(bad.shift())),
  restart: async ({ node }) => await orNull(() => node.host.daemon.deployer.settings.restart()),
  async rollback({ node: { host } }) {
    const target = host.daemon.state?.pointer?.prev?.release
    if (target === undefined) return
    host.daemon.dispatch({ tag: 'rollback' })
    await host.daemon.until(({ pointer }) => pointer?.release === target)
  },
  'kill of the app': killApp,
  'new daemon during an upgrade': async (run) => await interruptUpgrade(run, false),
  'reboot during an upgrade': async (run) => await interruptUpgrade(run, true)
}

export function placeOf(seed: number): Place {
  const possible = places.filter((place) => place !== 'volume' || !cannotRunContainers)
  return possible[seed % possible.length] ?? 'state'
}

/** The rule is that no confirmed order is lost. Returns how it was broken, or null. */
export async function playOrders(t: TestContext, seed: number): Promise<string | null> {
  const [random, place] = [new SeededRandom(seed), placeOf(seed)]
  const atStart = place === 'volume' ? 'exit 1' : 'process.exit(1)'
  const node = await openOrdersNode(t, place, {
    ...Object.fromEntries(goodReleases.map((letter) => [letter, {}])),
    ...Object.fromEntries(badReleases.map((letter) => [letter, { atStart }]))
  })
  const confirmed: string[] = []
  const stop = new AbortController()
  const order = async (name: string): Promise<void> => {
    if (await node.save(name)) confirmed.push(name)
  }
  await order('first')
  const client = (async () => {
    // A request that fails, as while the node is down, confirms nothing.
    for (let count = 0; !stop.signal.aborted; count++)
      await Promise.all([order(`order-${count}`).catch(noop), sleep(20)])
  })()
  const run = { node, good: goodReleases.slice(1), bad: [...badReleases] }
  const names = Object.keys(steps)
  const played: string[] = []
  try {
    while (played.length < stepsPerHistory) {
      const name = String(names[played.length === 0 ? 0 : Math.floor(random.next() * names.length)])
      played.push(name)
      await steps[name]?.({ ...run, delayMs: 400 * random.next() })
      await node.settled()
      const expected = [...confirmed]
      const kept = new Set(await node.orders())
      const lost = expected.filter((one) => !kept.has(one))
      if (lost.length > 0) return `${place}: lost ${lost.length} orders after ${played.join(', ')}`
    }
    return confirmed.length > stepsPerHistory ? null : `${place}: hardly any order was confirmed`
  } finally {
    stop.abort()
    await client
  }
}

/** For a search outside the test runner. */
export async function playOrdersAlone(seed: number): Promise<string | null> {
  const folder = mkdtempSync(join(tmpdir(), 'upswell-orders-'))
  const teardowns: (() => unknown)[] = []
  const t = { tmp: async () => folder, teardown: (task: () => unknown) => teardowns.push(task) }
  try {
    return await playOrders(t as unknown as TestContext, seed)
  } finally {
    for (const task of teardowns) await task()
    removeTree(folder)
  }
}
