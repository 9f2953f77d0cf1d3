/** Ten nodes under traffic return to the previous release within a minute, and lose no request. */
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { waitFor } from '../../support/wait.ts'
import { httpClient } from './clients.ts'
import type { Cluster } from './cluster.ts'
import { Load } from './load.ts'

async function writeApp(folder: string, version: string): Promise<string> {
  const server = `require('http').createServer((_, r) => r.end('${version}')).listen(process.env.PORT, '127.0.0.1')`
  const ota = {
    ota: 1,
    name: 'site',
    version,
    start: ['node', 'server.cjs'],
    listen: [{ name: 'main', default: '127.0.0.1:8080' }],
    health: { probe: { http: 'main:/' } },
    handover: { class: 'overlap', proxy: 'hold' },
    state: { class: 'none' }
  }
  await mkdir(folder)
  await writeFile(join(folder, 'server.cjs'), server)
  await writeFile(join(folder, 'ota.json'), JSON.stringify(ota))
  return folder
}

/** The trial and the shadow have their default timers, and only the second release is hurried. */
export async function runRollback(cluster: Cluster, log: (text: string) => void): Promise<void> {
  const { shell, nodes } = cluster
  const release = async (version: string): Promise<void> =>
    await cluster.publish('release', await writeApp(join(shell.folder, version), version))
  await release('1.0.0')
  await cluster.until('1.0.0', () => nodes.every(({ status }) => status?.app?.health === 'well'))
  const loads = nodes.map(({ port }) => new Load(httpClient, port, { writers: 1, pauseMs: 200 }))
  const untilServed = async (version: string, timeoutMs: number): Promise<void> => {
    const isServed = (): boolean => loads.every((load) => load.version === version)
    await waitFor(`${version} on every node`, isServed, { timeoutMs, signal: shell.signal })
  }
  try {
    await release('2.0.0')
    await cluster.publish('widen', '2.0.0', '--all')
    await untilServed('2.0.0', 5 * MINUTE)
    const isOver = (): boolean =>
      nodes.every(({ status }) => status?.rollout?.phase === 'completed')
    await cluster.until('the end of the rollout', isOver)
    const startMs = performance.now()
    await Promise.all([cluster.publish('rollback'), untilServed('1.0.0', MINUTE)])
    log(`${nodes.length} nodes back in ${Math.round((performance.now() - startMs) / SECOND)} s`)
  } finally {
    await Promise.all(loads.map((load) => load.stop()))
  }
  assert.deepEqual(
    loads.flatMap(({ failures }) => failures),
    []
  )
}
