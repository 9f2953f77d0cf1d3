import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { daemonFlags } from '../../../lib/host/launcher/run.ts'
import { limitMs, Meter, type Outcome, type Setting } from './meter.ts'
import type { ArtifactJson } from './peer.ts'
import { NamespaceProcess } from './namespace-process.ts'

const bootstrapPort = 49_737
const startMs = 60_000
/** Peers each node needs before the run starts, if that many exist. */
const minPeers = 4
const dhtScript = fileURLToPath(new URL('./bootstrap-node.js', import.meta.url))
const peerScript = fileURLToPath(new URL('./peer.js', import.meta.url))

/**
 * Distributes a tree between real nodes that connect through a private DHT. `off` disables data
 * connections.
 */
export async function runUpswell(
  setting: Setting,
  tree: string,
  dataPort: 'any' | 'off' = 'any'
): Promise<Outcome> {
  const { net, scratch, receivers } = setting
  const [seedHost, ...hosts] = net.places
  if (seedHost === undefined) throw new Error('no host for the seed')
  const { address } = net.hub
  const node = [process.execPath, ...daemonFlags]
  const dht = new NamespaceProcess(net.hub, [...node, dhtScript, address, `${bootstrapPort}`])
  const procs: NamespaceProcess[] = []
  const env = { BENCH_DATA_PORT: dataPort }
  const peer = (folder: string): string[] => [...node, peerScript, join(scratch, folder), at]
  const at = `${address}:${bootstrapPort}`
  try {
    await dht.next(startMs)
    const seed = new NamespaceProcess(seedHost, [...peer('seed'), tree], env)
    procs.push(seed)
    const published = (await seed.next(startMs)) as { readonly published: ArtifactJson }
    for (const [i, host] of hosts.entries()) {
      procs.push(new NamespaceProcess(host, peer(`node-${i}`), env))
    }
    for (const proc of procs.slice(1)) await proc.next(startMs)
    await Promise.all(
      procs.map(async (proc) => await waitForPeers(proc, Math.min(minPeers, receivers)))
    )
    const meter = new Meter(net, procs)
    await meter.start()
    for (const proc of procs.slice(1)) proc.send(published.published)
    const ends = await Promise.all(
      procs
        .slice(1)
        .map(async (proc) => ({ came: await waitForDownload(proc), doneS: meter.seconds }))
    )
    const name = dataPort === 'any' ? 'upswell' : 'upswell, over the swarm alone'
    const doneS = ends.map((end) => end.doneS)
    const cameBytes = ends.reduce((sum, { came }) => sum + came, 0)
    return { ...(await meter.outcome(setting, name, doneS)), cameBytes }
  } finally {
    for (const proc of [...procs, dht]) await proc.stop()
  }
}

async function waitForPeers(proc: NamespaceProcess, min: number): Promise<void> {
  const endMs = performance.now() + startMs
  for (;;) {
    const message = (await proc.next(startMs)) as { readonly peers?: number }
    if ((message.peers ?? 0) >= min) return
    if (performance.now() > endMs) {
      throw new Error(`${proc.place.namespace} has ${message.peers} peers after a minute`)
    }
  }
}

/** Waits for the download and returns the bytes received. */
async function waitForDownload(proc: NamespaceProcess): Promise<number> {
  for (;;) {
    const message = (await proc.next(limitMs)) as {
      readonly came?: number
      readonly failed?: string
    }
    if (message.failed !== undefined) throw new Error(message.failed)
    if (message.came !== undefined) return message.came
  }
}
