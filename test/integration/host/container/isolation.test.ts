// Isolated containers under runc, in a network namespace that stands for the host.
import { execFile, execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test, { type TestContext } from 'brittle'
import { hostAddress, proxyAddress } from '../../../../lib/core/base/container-addresses.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MIB } from '../../../../lib/core/base/units.ts'
import { checkIsolation } from '../../../../lib/host/deploy/runners/container/container-runner.ts'
import { runInContainer } from '../../../../lib/host/container/command.ts'
import { NetworkNamespace } from '../../../../lib/host/launcher/process/network.ts'
import { noLimits } from '../../../../lib/host/sandbox/privileges/limits.ts'
import type { Isolation } from '../../../../lib/core/records/image/isolation.ts'
import {
  busyboxFiles,
  cannotRunContainers,
  writeImageTree
} from '../../../support/host/image-tree.ts'
import { enterOwnNetwork } from '../../../support/own-network.ts'

const skip = cannotRunContainers || !enterOwnNetwork(['ip', 'slirp4netns'])
if (!skip) execFileSync('mount', ['-t', 'tmpfs', 'run', '/run'])
const plain: Isolation = { hostPorts: [], capabilities: [], devices: [], mounts: [], shmBytes: MIB }

async function openNetwork(
  t: TestContext,
  hostPorts: readonly number[] = []
): Promise<NetworkNamespace> {
  const network = await NetworkNamespace.create({ hostPorts })
  if (typeof network === 'string') throw new Error(network)
  t.teardown(() => network.close())
  return network
}

async function inside(
  { enter: [program = '', ...args] }: NetworkNamespace,
  script: string
): Promise<string> {
  return (await promisify(execFile)(program, [...args, 'sh', '-c', `${script}; :`])).stdout
}

const dial = (host: string): string =>
  `for port in 7001 7002; do timeout 1 busybox nc ${host} $port & done; wait`

/** Returns a function that runs a script in a container, and one that sets `[app] allowContainer`. */
async function createHome(t: TestContext) {
  const home = await t.tmp()
  for (const name of ['config', 'run', 'media']) fs.mkdirSync(join(home, name))
  writeImageTree(join(home, 'versions', 'r1'), {
    ...busyboxFiles(),
    team: { folder: true, mode: 0o2775 }
  })
  const { enter, host } = await openNetwork(t)
  const run = async (script: string, fields: Partial<Isolation> = {}): Promise<string> => {
    const image = {
      user: '',
      workdir: '/',
      volumes: [],
      stopSignal: 'SIGTERM',
      isolation: { ...plain, ...fields }
    }
    const settings = {
      state: null,
      limits: noLimits,
      umask: 0o022,
      descriptors: 0,
      configGroup: null
    }
    const job = { home, name: 'a', release: 'r1', image, ...settings }
    return (await runInContainer(job, ['sh', '-c', script], { env: {}, timeMs: 60_000 }, enter))
      .output
  }
  const allow = (allowContainer?: readonly string[]): void =>
    fs.writeFileSync(join(home, 'run', 'launch.json'), JSON.stringify({ allowContainer }))
  return { home, host, run, allow }
}

test(
  "only the named ports of the host's loopback are open, whatever is sent",
  { skip },
  async (t) => {
    for (const port of [7001, 7002]) {
      const server = createServer((socket) => socket.on('error', noop).end(`${port}\n`))
      t.teardown(() => void server.close())
      server.listen(port, '127.0.0.1')
    }
    const network = await openNetwork(t, [7002])
    t.is(await inside(network, `busybox nc ${hostAddress} 7002`), '7002\n')
    const hosts = [hostAddress, '10.213.236.3', proxyAddress]
    t.absent(
      (await inside(network, `${hosts.map((host) => `(${dial(host)}) &`).join('')} wait`)).includes(
        '7001'
      )
    )
    const sendToLoopback =
      'ip address flush dev lo; echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet'
    t.is(await inside(network, `${sendToLoopback}; ${dial('127.0.0.1')}`), '')
  }
)

test(
  "a container has Docker's capabilities, and its name leads to its address",
  { skip },
  async (t) => {
    const { host, run } = await createHome(t)
    const script = `grep CapEff /proc/self/status | cut -f2; hostname -i; stat -c %a /team
    ping -qc1 localhost >/dev/null && chroot / echo works; df -k /dev/shm | grep -c ' 1024 '
    mknod /dev/own c 1 11; head -c1 /dev/own; mount -t tmpfs x /tmp || unshare -U true`
    const lines = (await run(`exec 2>&1; ${script}`)).trim().split('\n')
    t.alike(lines.slice(0, 5), ['00000000a80425fb', host, '2775', 'works', '1'])
    t.alike(
      lines.slice(5).map((line) => /not permitted|denied/.test(line)),
      [true, true, true]
    )
  }
)

test('a capability, device or host folder needs the operator', { skip }, async (t) => {
  const { home, run, allow } = await createHome(t)
  const source = join(home, 'media')
  const mount = { source, destination: '/media', isWritable: true }
  const all = { capabilities: ['SYS_ADMIN'], devices: ['/dev/net/tun'], mounts: [mount] }
  const script = 'mount -t tmpfs x /tmp && exec 3<>/dev/net/tun && touch /media/file && echo works'
  const fault = (fields: Partial<Isolation>): string | undefined =>
    checkIsolation(JSON.stringify({ ...plain, ...fields }), home)?.text
  allow([`${source}:ro`, '/dev/net/tun', '/dev/missing', home])
  t.ok((await run(script, all)).includes(`asks for SYS_ADMIN, ${source}, which`))
  t.ok(fault(all)?.includes('does not allow'))
  t.ok(fault({ devices: ['/dev/missing'] })?.includes('which this host lacks'))
  t.ok(
    (await run('touch /media/file', { mounts: [{ ...mount, isWritable: false }] })).includes(
      'Read-only'
    )
  )
  allow([source, '/dev/net/tun', 'SYS_ADMIN'])
  t.is(fault(all), undefined)
  t.is(await run(script, all), 'works\n')
  t.alike(fs.readdirSync(source), ['file'])
})
