/**
 * Three apps subscribe, close, connect and disconnect in a random order. The rules:
 * - every pair that ends connected and subscribed exchanges a release;
 * - the apps' connections stay open, and their messages arrive unchanged;
 * - an app's cores reach its friends and nobody else.
 */
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestContext } from 'brittle'
import type Hypercore from 'hypercore'
import { fromText, toText } from '../../../lib/core/base/bytes.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { waitFor } from '../wait.ts'
import { LoopbackPublisher } from './loopback-publisher.ts'
import { AppConnection, PeerApp } from './peer-app.ts'

const steps = 30
/** Shorter than the minute after which a channel is reopened anyway. */
const timeoutMs = 45_000
const pairs = [
  [0, 1],
  [1, 2],
  [2, 0]
] as const

/** Returns the number of pairs that exchanged a release. Throws at the first violation. */
export async function playSharedSwarm(t: TestContext, seed: number): Promise<number> {
  const random = new SeededRandom(seed)
  const happens = (chance: number): boolean => random.next() < chance
  const network = new SeededRandom(seed + 1_000_000)
  const publisher = await LoopbackPublisher.create(t)
  const apps = [0, 1, 2].map(
    (i) => new PeerApp(publisher, `app-${i}`, { sharesStore: happens(0.5) })
  )
  t.teardown(() => Promise.all(apps.map((app) => app.close())), { order: 0 })
  const connections: (AppConnection | null)[] = [null, null, null]
  const all: AppConnection[] = []

  const toggleSubscription = async (index: number): Promise<void> => {
    const app = apps[index]!
    await (app.subscription === null ? app.subscribe() : app.unsubscribe())
  }
  const toggleConnection = async (index: number): Promise<void> => {
    const [[a, b], existing] = [pairs[index]!, connections[index]]
    connections[index] = null
    if (existing) return await existing.cut()
    const made = new AppConnection([apps[a]!, apps[b]!], happens(0.5), () => network.next() * 30)
    all.push((connections[index] = made))
    await made.open(happens(0.5))
  }
  for (let step = 0; step < steps; step++) {
    // Changes at both ends at once are those whose messages cross.
    const subscribing = [0, 1, 2].filter(() => happens(0.35)).map(toggleSubscription)
    const connecting = [0, 1, 2].filter((i) => happens(connections[i] ? 0.08 : 0.4))
    await Promise.all([...subscribing, ...connecting.map(toggleConnection)])
    for (const connection of connections) connection?.chat()
    if (happens(0.5)) await sleep(random.next() * 40)
  }
  for (const app of apps) if (happens(0.8)) await app.subscribe()

  let exchanges = 0
  for (const connection of connections) {
    if (connection === null) continue
    const [from, to] = connection.ends.map(({ app }) => app) as [PeerApp, PeerApp]
    const core = await askForAppCore(connection)
    if (from.subscription && to.subscription)
      await exchangeRelease(publisher, ++exchanges, from, to)
    connection.chat()
    await waitFor('the chat', () => connection.hasDeliveredAll, { timeoutMs })
    if (connection.areFriends) {
      const block = await core.get(0, { timeout: timeoutMs })
      if (toText(block!) !== 'for friends') throw new Error("a friend did not get the app's core")
    } else if (core.length > 0) throw new Error("a stranger has reached the app's core")
  }
  for (const app of apps) await app.unsubscribe()
  for (const connection of connections) connection?.chat()
  await waitFor('the last lines', () => connections.every((one) => one?.hasDeliveredAll !== false))
  const damage = all.find((connection) => connection.damage !== null)?.damage
  if (damage) throw new Error(damage)
  return exchanges
}

/** A friend asks for a core that is served only on demand, and a stranger for one that is in use. */
async function askForAppCore({ ends: [from, to], areFriends }: AppConnection): Promise<Hypercore> {
  const options: object = { name: to.app.folder, active: !areFriends }
  const original = from.app.store.session({ active: !areFriends }).get(options)
  await original.append(fromText('for friends'))
  const copy = to.app.store.get({ key: original.key })
  await copy.ready()
  copy.replicate(to.stream)
  return copy
}

/** Gives a new release to `from` alone, and fetches it in `to` once the publisher has left. */
export async function exchangeRelease(
  publisher: LoopbackPublisher,
  seq: number,
  from: PeerApp,
  to: PeerApp
): Promise<void> {
  const text = `release ${seq}`
  const { name } = await publisher.release(seq, { 'index.html': text })
  const fetch = async ({ subscription, folder }: PeerApp): Promise<void> => {
    const isKnown = (): boolean => subscription!.releases().some(({ id }) => id === name)
    await waitFor(`${text} in ${folder}`, isKnown, { timeoutMs })
    await subscription!.fetch(name, `${folder}/${seq}`, { signal: AbortSignal.timeout(timeoutMs) })
    if (readFileSync(`${folder}/${seq}/index.html`, 'utf8') !== text) throw new Error('other files')
  }
  const visit = await from.dialPublisher()
  await fetch(from)
  visit.destroy()
  await fetch(to)
}
