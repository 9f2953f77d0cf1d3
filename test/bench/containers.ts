import assert from 'node:assert/strict'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { runtimeArgv } from '../../lib/host/container/runtime.ts'
import { bundleFolder, containerId } from '../../lib/host/container/job.ts'
import type { Cluster } from '../e2e/acceptance/cluster.ts'
import { farAddress, onFarMachine, withFarMachine } from '../e2e/containers/far-machine.ts'
import {
  baseLayout,
  buildImage,
  isolateHost,
  output,
  podman,
  podmanFlags,
  preparePodman,
  runFlags
} from '../e2e/containers/podman.ts'
import { saveSuggestion, untilRunning, withCluster, writeFastPlan } from '../e2e/containers/site.ts'
import { runMatrix, type CaseContext } from '../e2e/install/matrix.ts'
import { installPrograms } from '../e2e/machines/debian.ts'
import { readFlags } from '../support/flags.ts'
import { httpGet } from '../support/host/http-load.ts'
import { hasOwnNetwork, rerunInOwnNetwork } from '../support/own-network.ts'
import { table } from './delta/report.ts'
import { quantile } from './handover/load.ts'

/**
 * Compares a node with Debian's podman: the pause of an exclusive handover of a 450 MB image, and
 * outbound TCP throughput.
 *
 *   npm run bench -- containers [-- --rounds 3 --outbound]
 *
 * Needs root, and installs its programs. Each figure is the median of the rounds. Fails if the pause
 * is over 2 s longer than podman's, or the throughput is below that of rootless podman. `--outbound`
 * leaves out the handovers.
 */
const { values: flags } = readFlags({
  options: {
    rounds: { type: 'string', default: '3' },
    outbound: { type: 'boolean', default: false }
  }
})
const versions = Array.from({ length: Number(flags.rounds) + 1 }, (_, index) => `${index + 1}.0.0`)
const print = (text: string): boolean => process.stdout.write(`${text}\n`)
const median = (values: readonly number[]): number =>
  quantile(
    values.toSorted((a, b) => a - b),
    0.5
  )

/** The longest time without an answer, in seconds, from the start of `change` until `version` serves. */
async function pauseOf(version: string, change: () => Promise<unknown>): Promise<number> {
  const watch = async (): Promise<number> => {
    let [longestMs, lastMs] = [0, performance.now()]
    for (let answer = null; answer !== version; await sleep(20, null, { ref: false })) {
      answer = await httpGet(8080).catch(() => null)
      if (answer === null) continue
      longestMs = Math.max(longestMs, performance.now() - lastMs)
      lastMs = performance.now()
    }
    return longestMs / 1_000
  }
  return (await Promise.all([watch(), change()]))[0]
}

async function nodePauses(cluster: Cluster): Promise<readonly number[]> {
  const archive = join(cluster.shell.folder, 'large.tar')
  const pauses: number[] = []
  await writeFastPlan(cluster)
  for (const version of flags.outbound ? versions.slice(0, 1) : versions) {
    await buildImage('large', `localhost/large:${version}`, `VERSION=${version}`)
    fs.rmSync(archive, { force: true })
    await podman('save', '--output', archive, `localhost/large:${version}`)
    if (version === versions[0]) await saveSuggestion(cluster, archive, [])
    const install = async (): Promise<void> => {
      // A node need not keep a full copy of an image of this size.
      await cluster.release(archive, '--wait')
      await untilRunning(cluster, version)
    }
    pauses.push(await pauseOf(version, install))
  }
  return pauses.slice(1)
}

async function podmanPauses(): Promise<readonly number[]> {
  const pauses: number[] = []
  const options = ['--detach', '--rm', '--publish=8080:8080', '--volume=data:/data', ...runFlags]
  for (const version of versions) {
    const replace = async (): Promise<void> => {
      await podman('stop', '--all')
      await podman('run', ...options, `localhost/large:${version}`)
    }
    pauses.push(await pauseOf(version, replace))
  }
  await podman('stop', '--all')
  return pauses.slice(1)
}

/** Gbit/s sent and received by a client that runs behind `prefix`. A stalled transfer counts as 0. */
async function throughput(prefix: readonly string[]): Promise<readonly [number, number]> {
  const measure = async (direction: readonly string[]): Promise<number> => {
    const rates: number[] = []
    for (const _ of versions.slice(1)) {
      const port = `--port=${nextPort++}`
      await output(
        ...onFarMachine,
        'sh',
        '-c',
        `timeout 30 iperf3 -s -1 ${port} >/dev/null 2>&1 & sleep 1`
      )
      const client = [
        'timeout',
        '15',
        'iperf3',
        '-c',
        farAddress,
        port,
        '-t',
        '3',
        '-J',
        ...direction
      ]
      const text = await output('env', ...prefix, 'sh', '-c', '"$@" || :', 'sh', ...client)
      rates.push(
        Number(/"sum_received":[^}]*"bits_per_second":\s*([\d.e+]+)/.exec(text)?.[1] ?? 0) / 1e9
      )
    }
    return median(rates)
  }
  return [await measure([]), await measure(['--reverse'])]
}
let nextPort = 5201

async function rootlessPodman(folder: string): Promise<readonly string[]> {
  const home = join(folder, 'rootless')
  await output('umoci', 'raw', 'unpack', '--image', `${baseLayout('tools')}:latest`, home)
  fs.mkdirSync('/run/user/1', { recursive: true })
  await output('chown', '-hR', '1:1', home, '/run/user/1')
  fs.writeFileSync('/run/subid', 'daemon:200000:65536\n')
  for (const name of ['subuid', 'subgid'])
    await output('mount', '--bind', '/run/subid', `/etc/${name}`)
  // Some hosts keep the device from other users.
  await output('sh', '-ec', 'mount -t tmpfs net /dev/net; mknod -m 666 /dev/net/tun c 10 200')
  const user = [
    '-C',
    '/',
    `HOME=${home}`,
    'XDG_RUNTIME_DIR=/run/user/1',
    'setpriv',
    '--reuid=1',
    '--regid=1',
    '--clear-groups'
  ]
  return [
    ...user,
    'podman',
    '--storage-driver=vfs',
    ...podmanFlags,
    'run',
    '--rm',
    '--rootfs',
    home
  ]
}

async function compareNetworks({ nodes, shell }: Cluster): Promise<boolean> {
  const slots = ['a', 'b'].map((name) => ({ home: `${nodes[0]?.home}`, name }))
  const live = slots.find((slot) => fs.existsSync(join(bundleFolder(slot), 'pid'))) ?? assert.fail()
  const inApp = runtimeArgv(live, 'exec', [containerId(live)])
  const rootless = await rootlessPodman(shell.folder)
  const [plain, ours, theirs] = [
    await throughput([]),
    await throughput(inApp),
    await throughput(rootless)
  ]
  await output('env', ...rootless.slice(0, rootless.indexOf('run')), 'system', 'migrate')
  const pasta =
    'pasta -qf4 --runas 0 --netns-only --config-net -m 65520 -a 10.0.2.100 -n 24 -g 10.0.2.2 -t none -u none -T none -U none --'
  const rows = Object.entries({
    process: plain,
    node: ours,
    'rootless podman': theirs,
    pasta: await throughput(pasta.split(' '))
  }).map(([name, [sent, received]]) => [
    name,
    ...[sent, sent / plain[0], received, received / plain[1]].map((value) => value.toFixed(2))
  ])
  print(table(['outbound', 'sent Gbit/s', 'ratio', 'received Gbit/s', 'ratio'], rows))
  return theirs.every((rate, index) => rate > 0 && Number(ours[index]) >= rate)
}

async function run({ folder, signal }: CaseContext): Promise<void> {
  await withCluster({ folder, signal, nodes: 1, isQuick: true }, async (cluster) => {
    const ours = await nodePauses(cluster)
    const isFast = await withFarMachine(async () => await compareNetworks(cluster))
    await cluster.stopNodes()
    if (flags.outbound) return assert.ok(isFast, "the throughput is below rootless podman's")
    print(`pause under a node: ${ours.map((time) => time.toFixed(2)).join(', ')} s`)
    const theirs = await podmanPauses()
    print(`pause under podman: ${theirs.map((time) => time.toFixed(2)).join(', ')} s`)
    assert.ok(median(ours) <= median(theirs) + 2, "the pause is over 2 s longer than podman's")
    assert.ok(isFast, "the throughput is below rootless podman's")
  })
}

if (hasOwnNetwork) {
  isolateHost()
  await runMatrix([{ name: 'containers', run }], { concurrency: '1', keep: false })
} else {
  preparePodman(['large'])
  installPrograms({ iperf3: 'iperf3', pasta: 'passt', newuidmap: 'uidmap' })
  process.exitCode = rerunInOwnNetwork()
}
