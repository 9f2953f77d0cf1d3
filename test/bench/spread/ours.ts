import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { daemonFlags } from '../../../lib/host/launcher/run.ts'
import { limitMs, Meter, type Outcome, type Setting } from './contest.ts'
import type { Told } from './peer.ts'
import { Proc } from './proc.ts'

const bootstrapPort = 49_737
const startMs = 60_000
/** The start waits until each node has so many peers, or as many as there are. */
const peersLeast = 4
const meetingScript = fileURLToPath(new URL('./meeting.js', import.meta.url))
const peerScript = fileURLToPath(new URL('./peer.js', import.meta.url))

/**
 * Nodes with real wires and stores, who meet through a DHT; all begin at once. `off`: without data
 * connections.
 */
export async function runOurs(
  setting: Setting,
  tree: string,
  dataPort: 'any' | 'off' = 'any'
): Promise<Outcome> {
  const { net, scratch, receivers } = setting
  const [seedPlace, ...places] = net.places
  if (seedPlace === undefined) throw new Error('there is no place for the seed')
  const { address } = net.hub
  const node = [process.execPath, ...daemonFlags]
  const meeting = new Proc(net.hub, [...node, meetingScript, address, `${bootstrapPort}`])
  const procs: Proc[] = []
  const env = { BENCH_DATA_PORT: dataPort }
  const peer = (folder: string): string[] => [...node, peerScript, join(scratch, folder), at]
  const at = `${address}:${bootstrapPort}`
  try {
    await meeting.next(startMs)
    const seed = new Proc(seedPlace, [...peer('seed'), tree], env)
    procs.push(seed)
    const published = (await seed.next(startMs)) as { readonly published: Told }
    for (const [i, place] of places.entries()) {
      procs.push(new Proc(place, peer(`node-${i}`), env))
    }
    for (const proc of procs.slice(1)) await proc.next(startMs)
    await Promise.all(procs.map(async (proc) => await met(proc, Math.min(peersLeast, receivers))))
    const meter = new Meter(net, procs)
    await meter.start()
    for (const proc of procs.slice(1)) proc.tell(published.published)
    const ends = await Promise.all(
      procs.slice(1).map(async (proc) => ({ came: await done(proc), doneS: meter.seconds }))
    )
    const name = dataPort === 'any' ? 'upswell' : 'upswell, over the swarm alone'
    const doneS = ends.map((end) => end.doneS)
    const cameBytes = ends.reduce((sum, { came }) => sum + came, 0)
    return { ...(await meter.outcome(setting, name, doneS)), cameBytes }
  } finally {
    for (const proc of [...procs, meeting]) await proc.stop()
  }
}

async function met(proc: Proc, least: number): Promise<void> {
  const endMs = performance.now() + startMs
  for (;;) {
    const said = (await proc.next(startMs)) as { readonly peers?: number }
    if ((said.peers ?? 0) >= least) return
    if (performance.now() > endMs) {
      throw new Error(`${proc.place.namespace} has ${said.peers} peers after a minute`)
    }
  }
}

/** What came to this node until it had the file, in bytes. */
async function done(proc: Proc): Promise<number> {
  for (;;) {
    const said = (await proc.next(limitMs)) as { readonly came?: number; readonly failed?: string }
    if (said.failed !== undefined) throw new Error(said.failed)
    if (said.came !== undefined) return said.came
  }
}
