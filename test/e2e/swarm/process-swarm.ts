import createTestnet from '@hyperswarm/testnet'
import { fork, type ChildProcess } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { SwarmCommand, SwarmNodeSnapshot, SwarmMessage } from './messages.ts'

/** Size of the private DHT. Lookups fail with fewer than four nodes. */
const dhtNodes = 6
const childFile = fileURLToPath(new URL('./child.js', import.meta.url))
/** Processes start in batches to avoid overloading the machine. */
const startsAtOnce = 8

interface Member {
  readonly child: ChildProcess
  readonly has: Map<string, number>
  seen: SwarmNodeSnapshot | null
}

/** A loopback network with one process per node. */
export class ProcessSwarm {
  readonly members: Member[] = []
  readonly #folder: string
  readonly #testnet: Awaited<ReturnType<typeof createTestnet>>
  #changed: () => void = () => undefined

  private constructor(folder: string, testnet: Awaited<ReturnType<typeof createTestnet>>) {
    this.#folder = folder
    this.#testnet = testnet
  }

  static async start(nodes: number): Promise<ProcessSwarm> {
    const folder = await mkdtemp(join(tmpdir(), 'upswell-swarm-'))
    const swarm = new ProcessSwarm(folder, await createTestnet(dhtNodes))
    for (let from = 0; from < nodes; from += startsAtOnce) {
      const batch = Math.min(startsAtOnce, nodes - from)
      await Promise.all(Array.from({ length: batch }, async (_, i) => await swarm.#add(from + i)))
    }
    return swarm
  }

  /** Waits for `condition`, rechecking after every node message. Rejects on timeout. */
  async until(label: string, condition: () => boolean, withinMs: number): Promise<void> {
    if (condition()) return
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#changed = () => undefined
        reject(new Error(`${label}: not within ${withinMs} ms`))
      }, withinMs)
      this.#changed = () => {
        if (!condition()) return
        clearTimeout(timer)
        this.#changed = () => undefined
        resolve()
      }
    })
  }

  /** Collects every node's peers and counters. */
  async snapshot(): Promise<readonly SwarmNodeSnapshot[]> {
    for (const member of this.members) {
      member.seen = null
      member.child.send('look' satisfies SwarmCommand)
    }
    await this.until('snapshots', () => this.members.every(({ seen }) => seen !== null), 300_000)
    return this.members.flatMap(({ seen }) => (seen === null ? [] : [seen]))
  }

  /** Publishes from one node and returns each node's delivery time in ms. */
  async spread(kind: 'release' | 'brake', from: number, withinMs: number): Promise<number[]> {
    const begunMs = Date.now()
    this.members[from]?.child.send(kind satisfies SwarmCommand)
    await this.until(kind, () => this.members.every(({ has }) => has.has(kind)), withinMs)
    return this.members.map(({ has }) => (has.get(kind) ?? Infinity) - begunMs)
  }

  async close(): Promise<void> {
    const exits = this.members.map(
      async ({ child }) =>
        await new Promise<void>((resolve) => {
          if (child.exitCode !== null || child.signalCode !== null) return resolve()
          child.once('exit', () => resolve())
          child.send('end' satisfies SwarmCommand, () => undefined)
          setTimeout(() => child.kill('SIGKILL'), 10_000).unref()
        })
    )
    await Promise.all(exits)
    await this.#testnet.destroy()
    await rm(this.#folder, { recursive: true, force: true })
  }

  async #add(number: number): Promise<void> {
    const ports = this.#testnet.bootstrap.map(({ port }) => port).join(',')
    const child = fork(childFile, [join(this.#folder, String(number)), ports], {
      stdio: ['ignore', 'ignore', 'inherit', 'ipc']
    })
    const member: Member = { child, has: new Map(), seen: null }
    this.members.push(member)
    await new Promise<void>((resolve, reject) => {
      child.once('exit', (code) => reject(new Error(`node ${number} ended with ${code}`)))
      child.on('message', (message: SwarmMessage) => {
        if (message.tag === 'up') resolve()
        else if (message.tag === 'has') member.has.set(message.what, message.atMs)
        else member.seen = message
        this.#changed()
      })
    })
  }
}

/** Whether every node is reachable from the first. */
export function isConnected(seen: readonly SwarmNodeSnapshot[]): boolean {
  const byKey = new Map(seen.map((node) => [node.key, node]))
  const [first] = seen
  if (first === undefined) return false
  const reached = new Set([first.key])
  for (const key of reached) {
    for (const peer of byKey.get(key)?.peers ?? []) if (byKey.has(peer.key)) reached.add(peer.key)
  }
  return reached.size === seen.length
}

/** Returns the minimum, median and maximum. */
export function range(values: readonly number[]): readonly [number, number, number] {
  const sorted = values.toSorted((a, b) => a - b)
  const middle = sorted[Math.floor(sorted.length / 2)] ?? 0
  return [sorted[0] ?? 0, middle, sorted.at(-1) ?? 0]
}
