/**
 * Redis from version 7 to 8, whose data version 7 cannot read: a bad release, a newcomer, the fix, a
 * good release, and a node that was off throughout.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { stop } from '../../demo/processes.ts'
import { condaProgram } from '../../support/conda.ts'
import { reservePort } from '../../support/ports.ts'
import { waitFor } from '../../support/wait.ts'
import { ClusterNodes, type Machine, type NodeOptions } from '../clusters/nodes.ts'
import { exchange } from '../clusters/store.ts'
import type { Shell } from '../install/shell.ts'

interface RedisMachine extends Machine {
  readonly port: number
}

const releases = {
  '1.0.0': { major: 7, flags: '', state: { schema: 1 } },
  // It answers its probe, and refuses every write.
  '2.0.0': { major: 8, flags: '--maxmemory 1', state: { schema: 2, from: [1], oneWay: true } },
  '2.0.1': { major: 8, flags: '', state: { schema: 2, from: [1], oneWay: true } },
  // Its maintainers no longer support the old format.
  '2.1.0': { major: 8, flags: '--hz 20', state: { schema: 2, oneWay: true } }
}
type Version = keyof typeof releases

const redis = (major: number, name: string): string =>
  condaProgram('redis-server', `${major}`, name)

async function writeRelease(parent: string, version: Version): Promise<string> {
  const { major, flags, state } = releases[version]
  const folder = join(parent, version)
  const server = `'${redis(major, 'redis-server')}' --bind 127.0.0.1 --port "$REDIS_PORT" --dir "$1"`
  const scripts = {
    'start.sh': `echo "$NAME ${version}" >>"$STARTS"\nexec ${server} --save 1 1 ${flags}\n`,
    'ready.sh': `test "$('${redis(major, 'redis-cli')}' -p "$REDIS_PORT" ping)" = PONG\n`
  }
  const ota = {
    ota: 1,
    name: 'redis',
    version,
    start: ['sh', 'start.sh', '{state}'],
    health: { probe: { command: ['sh', 'ready.sh'] } },
    shadow: { policy: 'off' },
    network: { policy: 'off' },
    state: { class: 'external', ...state }
  }
  await mkdir(folder)
  for (const [name, text] of Object.entries(scripts)) await writeFile(join(folder, name), text)
  await writeFile(join(folder, 'ota.json'), JSON.stringify(ota))
  return folder
}

async function call({ port }: RedisMachine, command: string): Promise<string> {
  const address = { host: '127.0.0.1', port }
  return (await exchange(address, `${command}\r\n`, (line) => !line.startsWith('$'))).at(-1)!
}

class OneWayScenario {
  readonly #shell: Shell
  readonly #nodes: ClusterNodes
  readonly #log: (text: string) => void

  constructor(shell: Shell, options: NodeOptions, log: (text: string) => void) {
    this.#shell = shell
    this.#nodes = new ClusterNodes(shell, options)
    this.#log = log
  }

  async run(): Promise<void> {
    const machine = async (name: string): Promise<RedisMachine> => ({
      name,
      home: join(this.#shell.folder, name),
      port: await reservePort()
    })
    const [first, second] = [await machine('first'), await machine('second')]
    const [absent, newcomer] = [await machine('absent'), await machine('newcomer')]
    const founders = [first, second, absent]
    await this.#nodes.create([...founders, newcomer], ({ name, port }) => ({
      NAME: name,
      REDIS_PORT: `${port}`,
      STARTS: join(this.#shell.folder, 'starts')
    }))
    await stop(newcomer.node!, MINUTE)
    await this.#release('1.0.0', founders)
    for (const one of founders) await call(one, `SET owner ${one.name}`)
    await stop(absent.node!, MINUTE)

    await this.#abortConversion(first, second)
    await this.#nodes.start(newcomer)
    await this.#until('1.0.0', [newcomer])
    this.#log('a newcomer runs the release in service')

    await this.#release('2.0.1', [first, second, newcomer])
    assert.equal(
      (await this.#starts()).find((line) => line.endsWith('2.0.1')),
      'first 2.0.1'
    )
    this.#log('the fix went to the converted node first')
    await this.#release('2.1.0', [first, second, newcomer])

    await this.#nodes.start(absent)
    await this.#until('2.1.0', [absent])
    assert.deepEqual(await this.#versionsOn(absent), ['1.0.0', '2.0.1', '2.1.0'])
    assert.deepEqual(await this.#versionsOn(first), ['1.0.0', '2.0.0', '2.0.1', '2.1.0'])
    this.#log('the node that was off has caught up through the fix')
    for (const one of founders) assert.equal(await call(one, 'GET owner'), one.name)
    assert.deepEqual(await this.#nodes.problems(), [])
  }

  /** Only `first` gets the bad release, and keeps it. */
  async #abortConversion(first: RedisMachine, second: RedisMachine): Promise<void> {
    await this.#shell.run('ota-node', 'hold', '--home', second.home)
    await this.#nodes.release(await writeRelease(this.#shell.folder, '2.0.0'))
    await this.#until('2.0.0', [first])
    await assert.rejects(call(first, 'SET other 1'), /OOM/)
    await call(first, 'SAVE')
    this.#assertUnreadable(first)
    await assert.rejects(this.#shell.withKey('rollback'), /\(first\) cannot go back/)
    await this.#shell.withKey('abort', '2.0.0', '--seeds', '1')
    const isListed = async (): Promise<boolean> =>
      (await this.#nodes.problems()).some(
        ({ node, text }) => node?.name === 'first' && text.includes('cannot go back')
      )
    const limits = { timeoutMs: 2 * MINUTE, everyMs: 2 * SECOND, signal: this.#shell.signal }
    await waitFor('the converted node among the problems', isListed, limits)
    const back = this.#shell.run('ota-node', 'rollback', '--home', first.home)
    await assert.rejects(back, /has converted the data/)
    await this.#shell.run('ota-node', 'unhold', '--home', second.home)
    this.#log('the aborted release stays on the node that it has converted')
  }

  /** The scenario would prove nothing if version 7 could read the data after all. */
  #assertUnreadable({ home }: RedisMachine): void {
    const dump = join(home, 'state', 'live', 'dump.rdb')
    const { stdout } = spawnSync(redis(7, 'redis-check-rdb'), [dump], { encoding: 'utf8' })
    assert.match(stdout, /Can't handle RDB format version/)
  }

  async #release(version: Version, machines: readonly RedisMachine[]): Promise<void> {
    await this.#nodes.release(await writeRelease(this.#shell.folder, version))
    await this.#until(version, machines)
    if (version === '1.0.0') return
    const what = `the end of the rollout of ${version}`
    await this.#nodes.until(what, machines, ({ rollout }) => rollout?.phase === 'completed')
  }

  async #until(version: Version, machines: readonly RedisMachine[]): Promise<void> {
    await this.#nodes.until(
      `${version} on ${machines.map(({ name }) => name).join(', ')}`,
      machines,
      ({ running, app }) => running?.label === version && app?.health === 'well'
    )
  }

  async #starts(): Promise<readonly string[]> {
    return (await readFile(join(this.#shell.folder, 'starts'), 'utf8')).trim().split('\n')
  }

  /** The versions that a machine has started, in order and without restarts. */
  async #versionsOn({ name }: RedisMachine): Promise<readonly string[]> {
    const own = (await this.#starts()).filter((line) => line.startsWith(`${name} `))
    return own.filter((line, index) => line !== own[index - 1]).map((line) => line.split(' ')[1]!)
  }
}

export async function runOneWay(
  shell: Shell,
  options: NodeOptions,
  log: (text: string) => void
): Promise<void> {
  await new OneWayScenario(shell, options, log).run()
}
