import { setTimeout as sleep } from 'node:timers/promises'
import { peersInMax, peersOutMax } from '../../../lib/core/base/limits.ts'
import { isConnected, range, ProcessSwarm } from './process-swarm.ts'
import { readFlags, untimedFlag } from '../../support/flags.ts'

/**
 * Runs many real nodes on one machine, one process each.
 *
 *   npm run suite -- swarm [--nodes 128]
 *
 * Checks that the graph is connected with bounded degree, that a release and a brake reach all
 * nodes within five seconds, and that no node uses more than 200 MB.
 */
const { values } = readFlags({
  options: { ...untimedFlag, nodes: { type: 'string', default: '128' } }
})
const nodes = Number(values.nodes)
const reachMs = values.untimed ? 60_000 : 5_000
const rssMax = 200e6
const failures: string[] = []
const print = (line: string): void => void process.stdout.write(`${line}\n`)

const startMs = performance.now()
const swarm = await ProcessSwarm.start(nodes)
try {
  print(`${nodes} nodes up after ${((performance.now() - startMs) / 1_000).toFixed(0)} s`)
  // Nodes repeat their lookup within 30 seconds of starting.
  let snapshots = await swarm.snapshot()
  const deadline = performance.now() + 90_000
  while (performance.now() < deadline && !snapshots.every(({ peers }) => peers.length >= 4)) {
    await sleep(2_000)
    snapshots = await swarm.snapshot()
  }
  const out = range(snapshots.map(({ peers }) => peers.filter(({ outbound }) => outbound).length))
  const into = range(snapshots.map(({ peers }) => peers.filter(({ outbound }) => !outbound).length))
  print(`connected: ${isConnected(snapshots)}; out ${out.join(' / ')}, in ${into.join(' / ')}`)
  if (!isConnected(snapshots)) failures.push('the graph is not connected')
  if (out[2] > peersOutMax || into[2] > peersInMax) failures.push('a node exceeds the peer limits')
  for (const kind of ['release', 'brake'] as const) {
    const before = snapshots.map(({ traffic }) => traffic.bytesIn + traffic.bytesOut)
    const times = range(await swarm.spread(kind, kind === 'brake' ? nodes - 1 : 0, 60_000))
    snapshots = await swarm.snapshot()
    const bytes = snapshots.map(
      ({ traffic }, i) => traffic.bytesIn + traffic.bytesOut - (before[i] ?? 0)
    )
    print(`${kind}: median ${times[1]} ms, last ${times[2]} ms; bytes per node ${range(bytes)[1]}`)
    if (times[2] > reachMs) failures.push(`the ${kind} needed ${times[2]} ms`)
  }
  const rss = range(snapshots.map(({ rssBytes }) => Math.round(rssBytes / 1e6)))
  const frames = range(snapshots.map(({ traffic }) => traffic.framesIn + traffic.framesOut))
  const bytes = range(snapshots.map(({ traffic }) => traffic.bytesIn + traffic.bytesOut))
  const cpu = range(snapshots.map(({ cpuMs }) => Math.round(cpuMs)))
  print(`per node, min / median / max: frames ${frames.join(' / ')}, bytes ${bytes.join(' / ')}`)
  print(`memory MB ${rss.join(' / ')}, CPU ms ${cpu.join(' / ')}`)
  if (rss[2] * 1e6 > rssMax) failures.push(`a node uses ${rss[2]} MB`)
  const rejects = snapshots.reduce((sum, node) => sum + node.rejects, 0)
  if (rejects > 0) failures.push(`${rejects} rejects among honest nodes`)
} finally {
  await swarm.close()
}
print(failures.length === 0 ? 'ok' : `not ok: ${failures.join('; ')}`)
process.exitCode = failures.length === 0 ? 0 : 1
