// A rollout and an abort for each pair of publisher and server networks. Each test has one publisher,
// and a server on every kind of network; the servers cannot reach each other. The releases are data,
// so that no app runs.
import { mkdtempSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { errorMessage } from '../../../../lib/core/base/errors.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { repoRoot } from '../../../support/paths.ts'
import { removeTree } from '../../../support/remove-tree.ts'
import { waitFor } from '../../../support/wait.ts'
import { hub } from '../../network/addresses.ts'
import { Computer } from '../../network/computer.ts'
import { Internet, networkKinds, type NetworkKind } from '../../network/internet.ts'
import { canBuildNetworks } from '../../network/namespaces.ts'

/** Longer than the routers and the proxy keep a silent connection. */
const idleMs = 75 * SECOND

/** The guide's table says which pairs connect with the default settings. */
function connectsByDefault(publisher: NetworkKind, server: NetworkKind): boolean {
  const lines = readFileSync(join(repoRoot, 'docs/reference/networks.md'), 'utf8').split('\n')
  const rows = lines.map((line) => line.split('|').map((cell) => cell.trim().toLowerCase()))
  const header = rows.find((cells) => cells[1] === 'publisher')
  const row = rows.find((cells) => cells[1] === publisher.toLowerCase())
  const cell = row?.[header?.indexOf(server.toLowerCase()) ?? -1]
  if (cell !== 'default' && cell !== 'tcp')
    throw new Error(`the guide lacks ${publisher}, ${server}`)
  return cell === 'default'
}

/** Returns the seconds that it took. */
async function waitForVersion(servers: readonly Computer[], version: string): Promise<number> {
  const startMs = performance.now()
  const lagging = (): Computer[] =>
    servers.filter((one) => one.read('home/data/version') !== version)
  await waitFor(`version ${version}`, () => lagging().length === 0, {
    timeoutMs: 4 * MINUTE,
    everyMs: 500,
    details: () =>
      lagging()
        .map((one) => `${one.machine.name}: ${one.read('run.log').slice(-1_500)}`)
        .join('\n')
  })
  return Math.round((performance.now() - startMs) / SECOND)
}

function dataRelease(version: string): Record<string, string> {
  return { version, 'ota.json': JSON.stringify({ ota: 1, name: 'site', version }) }
}

async function expectRemedy(t: TestContext, server: Computer): Promise<void> {
  const { name } = server.machine
  let advice = ''
  const namesRemedy = async (): Promise<boolean> => {
    advice = await server.run('ota-node', 'doctor', '--home', 'home').catch(String)
    return /no peers connected: [^}]*tcp:\/\//.test(advice)
  }
  await waitFor(`the remedy on ${name}`, namesRemedy, { everyMs: SECOND, details: () => advice })
  const cause = /no peers connected: ([^"]*)/.exec(advice)?.[1]
  t.is(server.read('home/data/version'), '', `${name} needs a TCP peer: ${cause}`)
}

async function rollOutAndAbort(t: TestContext, kind: NetworkKind, root: string): Promise<void> {
  const internet = await Internet.create(t)
  const publisher = new Computer(t, root, 'publisher', await internet.addSite(kind))
  const [direct, indirect]: [Computer[], Computer[]] = [[], []]
  for (const name of networkKinds) {
    const server = new Computer(t, root, name, await internet.addSite(name))
    ;(connectsByDefault(kind, name) ? direct : indirect).push(server)
  }
  const servers = [...direct, ...indirect]
  internet.separate(servers.map(({ site }) => site))
  const invite = await publisher.createNetwork()
  await publisher.release(dataRelease('1.0.0'), ['--alone'])
  const serve = (server: Computer, flags: readonly string[] = []): Promise<void> =>
    server.startNode('run', invite, ['--slot', `${servers.indexOf(server)}`, ...flags])

  await publisher.start('ota-publish', 'seed')
  for (const server of servers) await serve(server)
  t.pass(`by default, ${direct.length} install in ${await waitForVersion(direct, '1.0.0')} s`)
  for (const server of indirect) await expectRemedy(t, server)

  const seeder = new Computer(t, root, 'hub', await internet.addHub())
  const listen = ['--bootstrap', 'none', '--tcp', `${hub.port}`]
  await seeder.startNode('seed', invite, [...listen, '--slot', `${servers.length}`])
  const address = await seeder.tcpAddress()
  const peersFor = ({ site }: Computer) => ['--peers', address.replace(hub.ipv4, site.hubHost)]
  await publisher.start('ota-publish', 'seed', ...peersFor(publisher))
  for (const server of indirect) await serve(server, peersFor(server))
  t.pass(`with a TCP peer, the others install in ${await waitForVersion(indirect, '1.0.0')} s`)

  const flags = [...peersFor(publisher), '--wait', '--timeout', '8m']
  await publisher.release(dataRelease('2.0.0'), flags)
  t.pass(`the rollout completes, and all run it ${await waitForVersion(servers, '2.0.0')} s later`)

  await sleep(idleMs)
  const findings = await servers.at(-1)!.run('ota-node', 'doctor', '--home', 'home').catch(String)
  t.ok(findings.includes('the DHT is not needed'), 'doctor does not warn about the DHT')
  const [seconds] = await Promise.all([
    waitForVersion(servers, '1.0.0'),
    publisher.sign('abort', '2.0.0', '--reason', 'test', ...peersFor(publisher))
  ])
  t.ok(seconds <= 60, `after an idle period, an abort rolls all back in ${seconds} s`)
}

export function testPublisherOn(kind: NetworkKind): void {
  const title = `a publisher on the network "${kind}" reaches a server on each network`
  test(title, { skip: !canBuildNetworks, timeout: 20 * MINUTE }, async (t) => {
    const root = mkdtempSync(join(tmpdir(), 'upswell-networks-'))
    try {
      await rollOutAndAbort(t, kind, root)
      t.teardown(() => removeTree(root))
    } catch (error) {
      // Throwing would end the process before the teardown, and leave the daemons running.
      t.fail(`${errorMessage(error)}\nthe files are in ${root}`)
    }
  })
}
