/** A network of real nodes that release images, run from the working tree. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import createTestnet from '@hyperswarm/testnet'
import { runtimeFolder } from '../../../lib/host/container/job.ts'
import { listPids, readProc } from '../../../lib/host/system/proc.ts'
import { binPath } from '../../support/paths.ts'
import { removeTree } from '../../support/remove-tree.ts'
import { Cluster } from '../acceptance/cluster.ts'
import { Shell } from '../install/shell.ts'
import { waitFor } from '../../support/wait.ts'

interface SiteOptions {
  readonly folder: string
  readonly signal: AbortSignal
  readonly nodes: number
  /** Saves CPU time by leaving out encryption and patches. */
  readonly isQuick?: boolean
}

/** Runs `use` on started nodes, then stops them and checks that nothing of theirs is left. */
export async function withCluster(
  { folder, signal, nodes, isQuick = false }: SiteOptions,
  use: (cluster: Cluster) => Promise<void>
): Promise<void> {
  assert.deepEqual(Object.keys(networkInterfaces()), ['lo'])
  const testnet = await createTestnet(3)
  const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join()
  const shell = new Shell({ folder, bin: writeCommands(join(folder, 'bin')), signal })
  const cluster = new Cluster(shell, bootstrap, isQuick ? ['--no-patches'] : [])
  try {
    // Like the user that `ota-node setup` creates, it owns nothing else.
    await cluster.start('daemon', { nodes, isPrivate: !isQuick })
    await use(cluster)
  } finally {
    writeFileSync(join(folder, 'status.json'), JSON.stringify(cluster.nodes))
    await shell.close()
    await testnet.destroy()
    for (const { home } of cluster.nodes) removeTree(runtimeFolder(home))
  }
  await waitFor('the links to go', () => Object.keys(networkInterfaces()).length === 1)
  const left = listPids().map((pid) => readProc(`${pid}/cmdline`))
  assert.deepEqual(
    left.filter((command) => command.includes(`${folder}/`)),
    []
  )
}

/** Puts `ota.json` into an OCI layout. Its timers are short, and its checks required. */
export function describeImage(layout: string, version: string, fields: ImageFields): void {
  const { containerPort, handover, network, ...rest } = fields
  const otaJson = {
    ota: 1,
    name: 'service',
    version,
    image: {},
    listen: [{ name: 'main', default: '127.0.0.1:8080', containerPort }],
    handover: { warm: 2, observe: 2, ...handover },
    shadow: { policy: 'require', window: 1 },
    network: { policy: 'require', ...network },
    ...rest
  }
  writeFileSync(join(layout, 'ota.json'), JSON.stringify(otaJson))
}

/** Saves the `ota.json` that `release` suggests for an image, with nothing added but `hostPorts`. */
export async function saveSuggestion(
  { shell }: Cluster,
  image: string,
  hostPorts: readonly number[]
): Promise<void> {
  const printed = await shell.withKey('release', image, '--alone').then(() => '', String)
  const line = /^.*"ota-json".*$/m.exec(printed)?.[0] ?? assert.fail(printed)
  const { text } = (JSON.parse(line) as { data: { text: string } }).data
  const added = hostPorts.length === 0 ? '' : `, "hostPorts": [${hostPorts.join()}]`
  writeFileSync(join(shell.folder, 'ota.json'), text.replace('"isolated": true', `$&${added}`))
}

export async function writeFastPlan({ shell }: Cluster, fields: object = {}): Promise<void> {
  await writeFile(
    join(shell.folder, 'plan.json'),
    JSON.stringify({ policy: 1, plan: 'fast', ...fields })
  )
}

export interface ImageFields {
  readonly containerPort: number
  readonly health: object
  readonly handover: object
  readonly state: object
  readonly network?: object
}

/** Fails at once if the only node reports a failure. */
export async function untilRunning(cluster: Cluster, version: string): Promise<void> {
  await cluster.until(version, () => {
    const log = readFileSync(join(cluster.shell.folder, 'n0.log'), 'utf8')
    assert.equal(/.*"result":"(?:failed|dropped)".*/.exec(log)?.[0], undefined)
    return cluster.allRun(version)
  })
}

function writeCommands(bin: string): string {
  mkdirSync(bin)
  for (const program of ['ota-node', 'ota-publish'] as const) {
    const script = `#!/bin/sh\nexec node '${binPath(program)}' "$@"\n`
    writeFileSync(join(bin, program), script, { mode: 0o755 })
  }
  return bin
}
