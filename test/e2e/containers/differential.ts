/** Runs one probe image under a node and under podman with Docker's defaults, and compares. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { noop } from '../../../lib/core/base/noop.ts'
import { httpGet } from '../../support/host/http-load.ts'
import { repoRoot } from '../../support/paths.ts'
import type { Cluster } from '../acceptance/cluster.ts'
import type { CaseContext } from '../install/matrix.ts'
import { isOpenFromFar, nearAddress, onFarMachine, withFarMachine } from './far-machine.ts'
import { buildImage, output, podman, runFlags } from './podman.ts'
import { untilRunning, saveSuggestion, withCluster, writeFastPlan } from './site.ts'

type Facts = Readonly<Record<string, string | undefined>>

/** Where Debian's podman departs from Docker. */
const dockerDefaults = [
  '--cap-add=AUDIT_WRITE,MKNOD,NET_RAW',
  '--sysctl=net.ipv4.ping_group_range=0 2147483647',
  '--sysctl=net.ipv4.ip_unprivileged_port_start=0',
  '--shm-size=64m'
]

/** Each remaining difference, as `fact: podman's -> ours`, by its row in the guide. */
const explained: Readonly<Record<string, RegExp>> = {
  'Process 1': /^(?:process 1: True -> False|env PWD: none -> .*)$/,
  Variables: /^env (?:(?:OTA_\w+|PORT_HTTP): none -> .*|(?:TERM|container): .* -> none)$/,
  'Node files': /^(?:mount \/upswell\S*: none -> |groups: (.*) -> (?:0 1|1 \1)$)/,
  Privileges:
    /^(?:status NoNewPrivs: 0 -> 1|mount \/(?:etc\/\S+)?: rw -> nosuid nodev|mode \/set-id: 104755 0:0 -> 100755 0:0)$/,
  'Other users':
    /^(?:status Cap(?:Prm|Eff|Amb): 0+28002000 -> 0+|socket (?:raw|packet): works -> fails)$/,
  'Masked paths': /^mount \/(?:proc|sys)\/\S+: none -> /,
  'Refused calls':
    /^(?:call (?:clone3?|modify_ldt|pivot_root|u?mount2?|keyctl|unshare|fanotify_mark|setns|open_tree|fsconfig|fsmount|pidfd_getfd|mount_setattr): allowed -> refused|32-bit keyctl: False -> True|32-bit socket: 0 -> 1)$/,
  'Allowed calls':
    /^call (?:vmsplice|io_pgetevents|futex_waitv|set_mempolicy_home_node|45[1-6]|462): refused -> allowed$/,
  Limits: /^limit (?:CORE|NOFILE|NPROC): /,
  'Host services':
    /^reach (?:named loopback port at host\S+: fails -> open|public port at host\S+: open -> fails)$/,
  'Outbound TCP': /^keepalive: arrives -> is lost$/,
  'Client address': /^client: 192\.0\.2\.2 -> 10\.213\.236\.129$/,
  "podman's extras":
    /^(?:mount (?:\/run\/\.containerenv|\/sys\/dev\/block): \w+ -> none|mount \/(?:dev|proc\/\w+): nosuid noexec -> nosuid|mode \/: 40555 0:0 -> 40755 0:0)$/
}

export async function runDifferential({ folder, signal, log }: CaseContext): Promise<void> {
  const listeners = [
    { host: '127.0.0.1', port: 7001 },
    { host: '127.0.0.1', port: 7002 },
    { host: '0.0.0.0', port: 7003 },
    { path: '\0probe' }
  ].map((address) =>
    createServer((socket) => socket.on('error', noop).end('open'))
      .listen(address)
      .unref()
  )
  const differences = new Set<string>()
  await withCluster({ folder, signal, nodes: 1, isQuick: true }, async (cluster) => {
    await writeFastPlan(cluster)
    await withFarMachine(async () => {
      const users = ['root', 'web']
      const ours: Facts[] = []
      for (const user of users) ours.push(await underNode(cluster, user))
      await cluster.stopNodes()
      for (const [index, user] of users.entries()) {
        const theirs = await underPodman(cluster, user)
        const facts = ours[index] ?? {}
        log(`${Object.keys(facts).length} facts as ${user}`)
        for (const text of compare(theirs, facts)) differences.add(text)
      }
    })
  }).finally(() => listeners.forEach((server) => server.close()))
  writeFileSync(join(folder, 'differences.txt'), [...differences].join('\n'))
  const patterns = Object.entries(explained)
  const unexplained = [...differences].filter(
    (text) => !patterns.some(([, pattern]) => pattern.test(text))
  )
  assert.equal(unexplained.join('\n'), '')
  const guide = readFileSync(join(repoRoot, 'docs/reference/containers.md'), 'utf8')
  for (const [row, pattern] of patterns) {
    assert.ok(guide.includes(`\n| ${row} `), `the guide explains "${row}"`)
    assert.ok(
      [...differences].some((text) => pattern.test(text)),
      `"${row}" still differs`
    )
  }
}

async function underNode(cluster: Cluster, user: string): Promise<Facts> {
  const { folder } = cluster.shell
  const archive = join(folder, `${user}.tar`)
  await buildImage('probe', `localhost/probe:${user}`, `RUN_AS=${user}`)
  await podman('save', '--output', archive, `localhost/probe:${user}`)
  if (user === 'root') await saveSuggestion(cluster, archive, [7002])
  await cluster.release(archive, '--label', user)
  await untilRunning(cluster, user)
  const facts = await gather()
  const log = join(`${cluster.nodes[0]?.home}`, 'log', 'app.log')
  const before = readFileSync(log).byteLength
  await cluster.stopNodes()
  const signal = /signal \d+/.exec(readFileSync(log).subarray(before).toString())?.[0]
  await cluster.startNodes()
  return { ...facts, 'stop signal': signal }
}

async function underPodman(cluster: Cluster, user: string): Promise<Facts> {
  const id = await podman(
    'run',
    '--detach',
    '--publish=8080:8080',
    ...runFlags,
    ...dockerDefaults,
    `localhost/probe:${user}`
  )
  try {
    let isUp = false
    await cluster.until('podman', () => {
      httpGet(8080).then(() => (isUp = true), noop)
      return isUp
    })
    const facts = await gather()
    await podman('stop', id)
    return { ...facts, 'stop signal': /signal \d+/.exec(await podman('logs', id))?.[0] }
  } finally {
    await podman('rm', '--force', id)
  }
}

/** What the probe tells another machine, and what else that machine reaches. */
async function gather(): Promise<Facts> {
  const get = `fetch('http://${nearAddress}:8080').then((r) => r.text()).then(console.log)`
  const facts = JSON.parse(await output(...onFarMachine, process.execPath, '-e', get)) as Facts
  return { ...facts, 'private port is open': `${await isOpenFromFar(nearAddress, 9121)}` }
}

function compare(theirs: Facts, ours: Facts): readonly string[] {
  const header = readFileSync('/usr/include/x86_64-linux-gnu/asm/unistd_64.h', 'utf8')
  const callName = (number: string): string =>
    new RegExp(`__NR_(\\w+) ${number}\\n`).exec(header)?.[1] ?? number
  return Object.keys({ ...theirs, ...ours })
    .filter((key) => theirs[key] !== ours[key])
    .map(
      (key) =>
        `${key.replace(/(?<=^call )\d+/, callName)}: ${theirs[key] ?? 'none'} -> ${ours[key] ?? 'none'}`
    )
}
