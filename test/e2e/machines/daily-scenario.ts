/** A working day with default timers: Gitea on three servers, with PostgreSQL and Caddy on a fourth. */
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { Page } from 'playwright-core'
import { noop } from '../../../lib/core/base/noop.ts'
import type { NodeStatus } from '../../../lib/daemon/status/node-status.ts'
import { stateWithoutRollout } from '../../../lib/publisher/fleet/rollout-rows.ts'
import type { FleetSnapshot } from '../../../lib/publisher/fleet/types.ts'
import { openPage } from '../../support/publisher/dashboard/browser.ts'
import { readExamples } from '../../support/docs/markdown-examples.ts'
import { repoRoot } from '../../support/paths.ts'
import type { CaseContext } from '../install/matrix.ts'
import { networkFlags } from '../platforms/signer.ts'
import { dailyDownloads } from './debian.ts'
import { clientAddress, Clients, domain, writeGitea } from './gitea.ts'
import { Container } from './machine.ts'

const withKey = '--yes --passphrase-fd 3 3<passphrase'
const install = 'apt-get install --yes --no-install-recommends ./upswell.deb'
const readAsWebServer = 'runuser -u www-data -- cat /var/lib/upswell/demo/release/version'
const [otaJson = '', caddyfile = ''] = readExamples(
  join(repoRoot, 'docs/servers.md#Serve HTTPS')
).flatMap((part) => (part.tag === 'block' ? [part.text] : []))
const secrets = (user: string, password: string): string =>
  `printf 'DB_USER=${user}\\nDB_PASSWORD=${password}\\n' |`

/** Repeats `check` until it passes, for longer than the ten minutes that a rollback may take. */
async function eventually<T>(check: () => Promise<T>, log: CaseContext['log'] = noop): Promise<T> {
  const endMs = performance.now() + 900_000
  for (; performance.now() < endMs; await delay(2_000)) {
    const [result] = await Promise.allSettled([check()])
    if (result.status === 'fulfilled') return result.value
    log(`not yet: ${String(result.reason).replaceAll(/\s+/g, ' ')}`)
  }
  return await check()
}

async function statusOf<T>(machine: Container, program: string): Promise<T> {
  const lines = (await machine.sh(`${program} status --json || true`)).split('\n')
  const [status] = lines.filter((line) => line.startsWith('{"tag":"status"'))
  return (JSON.parse(status ?? '') as { data: T }).data
}

class Fleet {
  readonly gateway: Container
  /** Those in service, by number. */
  readonly servers = new Map<number, Container>()
  readonly #context: CaseContext
  readonly #closers: (() => unknown)[] = []
  #page: Page | null = null

  constructor(context: CaseContext) {
    this.#context = context
    this.gateway = new Container(context, {}, 'gateway')
  }

  async boot(machine: Container, packages: string): Promise<void> {
    machine.addDownloads(dailyDownloads())
    this.#closers.push(async () => await machine.close())
    await machine.boot()
    await machine.sh(`${install} ${packages}`)
  }

  /** The machines share a network, so each gets addresses of its own. */
  async addServer(number: number, env: string): Promise<Container> {
    const server = new Container(this.#context, {}, `web-${number}`)
    await this.boot(server, 'git acl')
    const addresses = `--listen http=tcp:127.0.0.1${number}:8080 --port 4992${number}`
    await server.sh(`${env} ota-node setup demo.invite --env-file /dev/stdin ${addresses}`)
    this.servers.set(number, server)
    return server
  }

  /** Points Caddy at the servers in service. */
  async balance(): Promise<void> {
    const upstreams = [...this.servers.keys()].map((number) => `127.0.0.1${number}:8080`).join(' ')
    const config = caddyfile.replace('app.example.com', domain).replace('127.0.0.1:8080', upstreams)
    writeFileSync(join(this.gateway.root, 'etc/caddy/Caddyfile'), config)
    await this.gateway.sh('systemctl reload-or-restart caddy')
  }

  /** Waits until the page, `ota-publish status` and every `ota-node status` agree with `running`. */
  async agree(step: string, running: readonly string[], summary: RegExp): Promise<void> {
    const teardown = (close: () => unknown) => void this.#closers.push(close)
    const page = (this.#page ??= (await openPage({ teardown }, 'http://127.0.0.1:7480/')).page)
    await eventually(async () => {
      const own: string[] = []
      for (const [number, server] of this.servers) {
        const status = await statusOf<NodeStatus>(server, 'ota-node')
        assert.equal(status.app?.health, 'well')
        own.push(`web-${number} ${status.running?.label}`)
      }
      assert.deepEqual(own.map((row) => row.split(' ')[1] ?? '').toSorted(), running)
      const { nodes, rollouts } = await statusOf<FleetSnapshot>(this.gateway, 'ota-publish')
      const online = nodes.filter(({ state }) => state !== 'offline')
      assert.deepEqual(online.map(({ name, version }) => `${name} ${version}`).toSorted(), own)
      const rows = await page.locator('.nodes tbody tr').all()
      const cells = await Promise.all(rows.map((row) => row.locator('td').allTextContents()))
      const expected = nodes.map((node) => {
        const { state } =
          rollouts[0]!.rows.find(({ key }) => key === node.key) ?? stateWithoutRollout(node)
        return `${node.name} ${node.version ?? '–'} ${state}`
      })
      assert.deepEqual(
        cells.map(([name, state, version]) => `${name} ${version} ${state}`).toSorted(),
        expected.toSorted()
      )
      const shown = await page.locator('.verdict').innerText()
      assert.match(shown, summary)
      assert.equal(shown, `${rollouts[0]!.headline.text}.`)
    }, this.#context.log)
    await page.screenshot({ path: join(this.#context.folder, `${step}.png`), fullPage: true })
  }

  async close(): Promise<void> {
    for (const close of this.#closers.toReversed()) await close()
  }
}

async function startGateway(fleet: Fleet): Promise<void> {
  await fleet.boot(fleet.gateway, 'caddy postgresql')
  await fleet.gateway.sh(`cd /; runuser -u postgres -- psql -c "create user first password 'one'" \\
      -c "create user second password 'two' in role first" -c 'create database gitea owner first'
    cd /mnt; ota-publish init --private ${networkFlags('demo', 49_911).join(' ').replace('--slots 9', '--slots 1000')} ${withKey}
    ota-publish release gitea-1 --alone ${withKey}
    systemd-run --setenv HOME=/root ota-publish seed
    systemd-run --setenv HOME=/root ota-publish dashboard`)
}

/** Creates a user in a console with a terminal, and returns its token. */
async function runConsole(server: Container): Promise<string> {
  const create = 'admin user create --username ada --email ada@example.test --random-password'
  const command = `ota-node exec sh gitea.sh ${create} --access-token`
  const output = await server.sh(`script -qec '${command}' /dev/null </dev/null`)
  const [token] = /\b[\da-f]{40}\b/.exec(output) ?? assert.fail(output)
  return token
}

async function changeSecret(fleet: Fleet): Promise<void> {
  const setup = 'ota-node setup --env-file /dev/stdin'
  const users = `cd /; runuser -u postgres -- psql -Atc "select distinct usename from pg_stat_activity where datname = 'gitea'"`
  for (const server of fleet.servers.values()) {
    const wrong = await server.sh(`${secrets('second', 'wrong')} ${setup} 2>&1 || echo exit $?`)
    assert.match(wrong, /password authentication failed[^]*nothing was changed\nexit 20$/)
    assert.match(await server.sh('cat /var/lib/upswell/demo/app.env'), /=one$/)
    await server.sh(`${secrets('second', 'two')} ${setup}`)
  }
  await eventually(async () => assert.equal(await fleet.gateway.sh(users), 'second'))
}

/** A network setting leaves the app alone, and `setup` and `doctor` report a DHT that is not there. */
async function checkServer(server: Container): Promise<void> {
  const before = await server.untilStatus(
    'ota-node status',
    'idle',
    ({ state }) => state === 'idle'
  )
  const output = await server.sh('ota-node setup --bootstrap 127.0.0.1:49999 2>&1')
  assert.match(output, /the DHT is unreachable/)
  assert.match(await server.sh('ota-node doctor || true'), /^warn +dht +the DHT is unreachable/m)
  await server.sh('ota-node setup --bootstrap none')
  const after = await statusOf<NodeStatus>(server, 'ota-node')
  assert.equal(after.app?.pid, before.app?.pid)
  assert.match(await server.sh('ota-node logs -n 50'), new RegExp(`/user for ${clientAddress}`))

  await assert.rejects(server.sh(readAsWebServer), /Permission denied/)
  await server.sh('setfacl -m u:www-data:x /var/lib/upswell/demo/versions')
  assert.equal(await server.sh(readAsWebServer), '1')
}

/** The launcher saves the routes that it has measured when it stops. */
async function checkQuit(server: Container): Promise<void> {
  await server.sh('ota-node quit')
  assert.equal(await server.sh('systemctl is-active ota-node@demo || true'), 'inactive')
  const routes = await server.sh('cat /var/lib/upswell/demo/run/routes')
  assert.match(routes, /POST \/api\/v1\/user\/emails/)
  await server.sh(`systemctl start ota-node@demo; ${readAsWebServer}`)
}

export async function dailyScenario(context: CaseContext, { deb }: { deb: string }): Promise<void> {
  const { folder, log } = context
  copyFileSync(deb, join(folder, 'upswell.deb'))
  writeFileSync(join(folder, 'passphrase'), 'a test passphrase\n')
  for (const version of [1, 2]) await writeGitea(folder, version, JSON.parse(otaJson) as object)
  const fleet = new Fleet(context)
  const { gateway } = fleet
  const onFirst = ['1.0.0', '1.0.0']
  let clients: Clients | null = null
  try {
    await startGateway(fleet)
    const first = await fleet.addServer(1, secrets('first', 'one'))
    const second = await fleet.addServer(2, secrets('first', 'one'))
    await fleet.balance()
    const token = await runConsole(first)
    const authority = 'var/lib/caddy/.local/share/caddy/pki/authorities/local/root.crt'
    const ca = readFileSync(join(gateway.root, authority), 'utf8')
    clients = new Clients(ca, token)
    await fleet.agree('installed', onFirst, /1\.0\.0 .* 2 of 2 nodes/)
    log(`two servers serve HTTPS, and a console has created a user: ${clients.check()}`)

    await changeSecret(fleet)
    await checkServer(second)
    await fleet.agree('secret', onFirst, /1\.0\.0 .* 2 of 2 nodes/)
    log(`a wrong secret was refused, and the right one is in use: ${clients.check()}`)

    const waits =
      'while [ "$(cat ../../release/version)" = 1 ] && [ ! -e /run/done ]; do sleep 1; done; cat version'
    const consoles = [first, second].map((server) => server.sh(`ota-node exec sh -c '${waits}'`))
    const survivor = Promise.any(consoles)
    await gateway.sh(`ota-publish release gitea-2 --alone ${withKey}`)
    assert.equal(await survivor, '1')
    // A command that still runs would block the machine's shutdown.
    for (const server of [first, second]) await server.sh('touch /run/done')
    await Promise.all(consoles)
    await fleet.agree('rollout', ['1.0.0', '2.0.0'], /2\.0\.0 is rolling out/)
    const [rollout] = (await statusOf<FleetSnapshot>(gateway, 'ota-publish')).rollouts
    await gateway.sh(`ota-publish abort ${rollout?.release} ${withKey}`)
    await fleet.agree('aborted', onFirst, /2\.0\.0 was aborted/)
    log(`a console outlived an upgrade, which was then aborted: ${clients.check()}`)

    await fleet.addServer(3, secrets('second', 'two'))
    fleet.servers.delete(1)
    await fleet.balance()
    await first.sh('ota-node uninstall --now')
    await fleet.agree('replaced', onFirst, /2\.0\.0 was aborted/)
    const count =
      'cd /; runuser -u postgres -- psql -Atc "select count(*) - 1 from email_address" gitea'
    const writes = await clients.stop()
    assert.equal(await gateway.sh(count), String(writes))
    log(`a server was replaced, and all ${writes} writes are stored: ${clients.check()}`)
    await checkQuit(second)
  } finally {
    await clients?.stop()
    await fleet.close()
  }
}
