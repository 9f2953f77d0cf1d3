// A new daemon hands the running release over to changed settings, and falls back if they fail.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import type { SettingsView } from '../../../lib/host/deploy/settings-handover.ts'
import { noLocalApp, type LocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { httpGet, startLoad } from '../../support/host/http-load.ts'
import { makeTree } from '../../support/host/launcher-rig.ts'
import { TestDaemon } from '../../support/host/test-daemon.ts'
import { launch } from '../../support/host/test-host.ts'

const slow = { timeout: 180_000 }
const [first, second] = ['y'.repeat(52), 'z'.repeat(52)]
const app = `
const { SECRET } = process.env
if (SECRET === 'broken') throw new Error('wrong password')
const answer = (request, response) => response.end(SECRET)
const listen = () => require('node:http').createServer(answer).listen(process.env.PORT, '127.0.0.1')
if (SECRET === 'hanging') setInterval(() => {}, 1000)
else listen()
`

class Server {
  daemon!: TestDaemon
  port = 0
  readonly home: string
  readonly #folder: string

  constructor(folder: string) {
    this.home = join(folder, 'home')
    this.#folder = join(folder, 'tree')
  }

  static async start(t: TestContext, handover: object): Promise<Server> {
    const server = new Server(await t.tmp())
    await makeTree(server.#folder, 'good', { handover: { proxy: 'hold', ...handover } })
    await writeFile(join(server.#folder, 'server.js'), app)
    await launch(t, server.home)
    t.teardown(async () => await server.daemon.close(), { order: 1 })
    await server.#open('old')
    await server.daemon.upgradeTo(first)
    await server.daemon.until(({ routed }) => routed !== null)
    await server.daemon.deployer.idle()
    server.port = await server.daemon.port()
    return server
  }

  async reload(secret: string, more: Partial<LocalApp> = {}): Promise<void> {
    await this.daemon.close()
    await this.#open(secret, more)
  }

  async outcome(): Promise<SettingsView> {
    const { settings } = this.daemon.deployer
    while (['unknown', 'pending', 'trial'].includes(settings.view.state)) await sleep(20)
    await this.daemon.deployer.idle()
    return settings.view
  }

  async #open(secret: string, more: Partial<LocalApp> = {}): Promise<void> {
    const local = { ...noLocalApp, env: { SECRET: secret }, ...more }
    const tree = { folder: this.#folder, kind: 'code' } as const
    const laid = new Map([first, second].map((release) => [release, tree]))
    this.daemon = await TestDaemon.open(this.home, { local, laid })
  }
}

for (const mode of ['overlap', 'exclusive']) {
  test(
    `${mode}: a good value is handed over and a bad one rolled back, under load`,
    slow,
    async (t) => {
      // The first install is still on trial.
      const server = await Server.start(t, { class: mode, observe: 600, maxPause: 60 })
      const load = startLoad(server.port, 50, false)
      await server.reload('new')
      t.is((await server.outcome()).state, 'applied')
      t.is(await httpGet(server.port), 'new')

      await server.reload('broken')
      const { state, failure } = await server.outcome()
      t.is(state, 'failed')
      t.ok(failure?.output.includes('wrong password'), 'it says why')
      t.is(await httpGet(server.port), 'new')
      await load.stop()
      t.alike([load.lost(), [...load.answers.keys()].includes('broken')], [0, false])
      const { daemon } = server
      t.alike(
        [daemon.state?.quarantine, daemon.reports, daemon.deployer.failures.all],
        [[], [], []]
      )
      const saved = async () => await readFile(join(server.home, 'run', 'app.json'), 'utf8')
      while (!(await saved().catch(() => '')).includes('"new"')) await sleep(20)

      const { lastOp } = daemon.state!
      await server.reload('new', { drainMaxMs: 1_000 })
      t.is((await server.outcome()).state, 'applied')
      await server.reload('new', { listen: { http: '127.0.0.1:1' } })
      t.is((await server.outcome()).state, 'restart')
      t.is(server.daemon.state?.lastOp, lastOp, 'neither change starts a process')
    }
  )
}

test('an interrupted handover is repeated, and a staged release follows', slow, async (t) => {
  const server = await Server.start(t, {})
  await server.reload('hanging')
  await server.daemon.until(({ op }) => op?.state === 'cutover')
  await server.daemon.deployer.idle()
  await server.reload('old')
  t.is((await server.outcome()).state, 'applied')
  t.is(await httpGet(server.port), 'old')
  await server.daemon.until(({ slots }) => slots.a === null || slots.b === null)

  server.daemon.dispatch({ tag: 'set-target', release: second, kind: 'code' })
  server.daemon.dispatch({ tag: 'hold', on: true })
  await server.daemon.until(({ op }) => op?.state === 'waiting')
  await server.reload('new')
  t.is((await server.outcome()).state, 'applied', 'a hold does not apply to it')
  t.is(await httpGet(server.port), 'new')
  server.daemon.dispatch({ tag: 'hold', on: false })
  await server.daemon.upgradeTo(second)
  await server.daemon.until(({ op, pointer }) => op === null && pointer?.release === second)
  t.is(await httpGet(server.port), 'new')
})
