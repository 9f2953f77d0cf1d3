/**
 * Rotates the database password of the Django shop on three servers, with default timers and under
 * traffic. After a server has been started, every command runs on the publisher.
 */
import assert from 'node:assert/strict'
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { stop } from '../../../demo/processes.ts'
import { filesWith } from '../../../support/cli/private-team.ts'
import { reservePort } from '../../../support/ports.ts'
import { waitFor } from '../../../support/wait.ts'
import type { JsonLine, Shell } from '../../install/shell.ts'
import { Shoppers, writeShop } from './drill-site.ts'
import type { Postgres } from './postgres.ts'
import type { ProductionService } from './service.ts'

interface Options {
  readonly shell: Shell
  readonly service: ProductionService & { readonly database: Postgres }
  readonly bootstrap: string
  readonly log: (text: string) => void
}

const passwords = { blue: 'first-Zq81mXw4', green: 'second-Lk27vBn9', wrong: 'wrong-Hs55tRe3' }
/** The health check connects, and the app logs its user and, carelessly, the password. */
const settings = `
DATABASES["default"].update(USER=os.environ["DATABASE_USER"], PASSWORD=os.environ["DATABASE_PASSWORD"])
print("connecting as", os.environ["DATABASE_USER"], os.environ["DATABASE_PASSWORD"], flush=True)
`
const health = `
urlpatterns.insert(0, path("health", lambda request: HttpResponse(str(Item.objects.count()))))
`

export async function runSecrets(options: Options): Promise<void> {
  const { database } = options.service
  const rotation = new Rotation(options)
  await database.start()
  try {
    await rotation.run()
  } finally {
    rotation.shoppers.forEach((shoppers) => shoppers.stop())
    await database.stop()
  }
}

/** The nodes on which 1.0.0 has logged the new user and a masked password, in the order of the lines. */
function connectedNodes(lines: readonly JsonLine[]): readonly string[] {
  const starts = lines.filter(
    ({ data }) => data['version'] === '1.0.0' && data['line'] === 'connecting as green ***'
  )
  return [...new Set(starts.map(({ data }) => String(data['name'])))]
}

class Rotation {
  readonly shoppers: Shoppers[] = []
  readonly #options: Options
  readonly #network: readonly string[]

  constructor(options: Options) {
    this.#options = options
    this.#network = ['--bootstrap', options.bootstrap, '--host', '127.0.0.1']
  }

  async run(): Promise<void> {
    const { shell, service, log } = this.#options
    await shell.withKey(
      'init',
      '--name',
      'shop',
      '--solo',
      '--private',
      '--slots',
      '9',
      ...this.#network
    )
    await this.#import('blue', passwords.blue)
    await this.#build('1.0.0')
    // PostgreSQL has one password for each role, so a rotation without errors needs two roles.
    await service.database.addRoles({ blue: passwords.blue, green: passwords.green })
    await shell.withKey('release', '1.0.0', '--alone')
    const seeder = await shell.start('seed', 'ota-publish', 'seed')
    await this.#addServers([1, 2, 3])
    await stop(seeder, MINUTE)
    await this.#build('1.1.0')
    await shell.withKey('release', '1.1.0', '--plan', 'fast', '--wait')

    await assert.rejects(
      this.#import('green', passwords.wrong, '--wait'),
      /the change failed: on web-\d/
    )
    log('a wrong password stopped at the first server')
    const startMs = performance.now()
    await this.#import('green', passwords.green, '--wait')
    log(`rotated on three servers in ${Math.round((performance.now() - startMs) / SECOND)} s`)
    await service.database.query(
      "ALTER ROLE blue NOLOGIN; SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'blue'"
    )

    await shell.withKey('rollback', '--force', '--wait')
    await this.#untilServed('1.0.0')
    await this.#addServers([4])
    log('rolled back, and added a server while no publisher ran')
    await this.#followRestart()

    const [lost, errors] = [
      this.shoppers.flatMap((one) => one.lost),
      this.shoppers.map((one) => one.errors)
    ]
    assert.deepEqual({ lost, errors }, { lost: [], errors: [0, 0] })
    const homes = ['.config', '.local', 'logs.log', 'seed.log'].map((name) =>
      join(shell.folder, name)
    )
    const leaks = Object.values(passwords).flatMap((text) =>
      homes.flatMap((home) => filesWith(home, text))
    )
    assert.deepEqual(leaks, [], 'a password is in plain text')
  }

  async #followRestart(): Promise<void> {
    const { shell } = this.#options
    const earlier = await shell.withKey('logs', '-n', '1000')
    assert.deepEqual(connectedNodes(earlier).toSorted(), ['web-1', 'web-2', 'web-3', 'web-4'])
    const following = shell.withKey('logs', '-f', '-n', '0', '--timeout', '75s')
    await new Promise((resolve) => setTimeout(resolve, 15 * SECOND))
    await shell.withKey('restart', 'web-1', 'web-4')
    const followed = await following
    writeFileSync(join(shell.folder, 'logs.log'), JSON.stringify([earlier, followed]))
    assert.deepEqual(connectedNodes(followed), ['web-1', 'web-4'])
  }

  async #import(user: string, password: string, ...flags: string[]): Promise<void> {
    const { shell } = this.#options
    writeFileSync(
      join(shell.folder, 'shop.env'),
      `DATABASE_USER=${user}\nDATABASE_PASSWORD=${password}\n`,
      { mode: 0o644 }
    )
    await shell.withKey('env', 'import', 'shop.env', ...flags)
  }

  async #build(version: string): Promise<void> {
    const { shell, service } = this.#options
    const folder = join(shell.folder, version)
    await writeShop(service, folder, { version })
    appendFileSync(join(folder, 'shop', 'settings.py'), settings)
    appendFileSync(join(folder, 'shop', 'urls.py'), health)
  }

  async #addServers(numbers: readonly number[]): Promise<void> {
    const { shell } = this.#options
    const ports: number[] = []
    for (const n of numbers) {
      ports.push(await reservePort())
      const own = [
        '--home',
        `web-${n}`,
        '--name',
        `web-${n}`,
        '--listen',
        `main=tcp:127.0.0.1:${ports.at(-1)}`
      ]
      await shell.start(
        `web-${n}`,
        'ota-node',
        'run',
        '--invite',
        'shop.invite',
        '--slot',
        `${n}`,
        ...own,
        ...this.#network
      )
    }
    const shoppers = new Shoppers(ports)
    this.shoppers.push(shoppers)
    await waitFor('the first install', () => shoppers.versions.size === ports.length, {
      timeoutMs: 10 * MINUTE
    })
    shoppers.lost.length = shoppers.errors = 0
  }

  async #untilServed(version: string): Promise<void> {
    const isServed = () =>
      this.shoppers.every(({ versions }) => [...versions.values()].every((one) => one === version))
    await waitFor(version, isServed, { timeoutMs: 5 * MINUTE })
  }
}
