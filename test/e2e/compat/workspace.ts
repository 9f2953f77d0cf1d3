import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { request, type IncomingMessage, type RequestOptions } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { repository, type Build } from './builds.ts'
import { Observations } from '../../support/compat/contract.ts'
import { cacheDerivedKeys } from '../../support/key-cache.ts'
import { preloadUrl } from './preload.ts'
import { removeTree } from '../../support/remove-tree.ts'

const preloads = [preloadUrl, new URL('./fast-forward.js', import.meta.url).href]

export const LOOPBACK = '--bootstrap none --host 127.0.0.1'

/** The value at a dotted path. Tests name JSON fields in strings, which a rename does not touch. */
export function at(value: unknown, path: string): unknown {
  return path.split('.').reduce<unknown>((v, key) => Reflect.get(Object(v) as object, key), value)
}

/** The JSON object on each complete line; journal lines carry a checksum beside it. */
export function jsonLines(content: string): unknown[] {
  const lines = content.matchAll(/^(?:\w+ )?(\{".*\})(?:\s\w+)?\n/gm)
  return [...lines].map(([, json = '']) => JSON.parse(json) as unknown)
}

interface RunOptions {
  readonly flags: string
  readonly exits: readonly number[]
  readonly signal?: AbortSignal
  /** Receives all output so far. */
  readonly onOutput?: (output: string) => void
}

/** A temporary folder of homes, and the commands and processes that work on them. */
export class Workspace {
  readonly root = fs.mkdtempSync(join(tmpdir(), 'upswell-compat-'))
  readonly seen = new Observations()
  readonly #launchers = new Map<string, ChildProcess>()
  readonly #terminate = (): void => this.#launchers.forEach((child) => child.kill())

  constructor() {
    cacheDerivedKeys()
    process.env['COMPAT_TRAFFIC'] = this.path('traffic.log')
    fs.writeFileSync(this.path('passphrase'), 'compatibility test passphrase\n')
    // brittle exits without teardown when a test throws.
    process.once('exit', this.#terminate)
  }

  path(name: string): string {
    return join(this.root, name)
  }

  /** All paths below `folder`, parents first, without following links. */
  list(folder = ''): string[] {
    return fs.readdirSync(this.path(folder), { withFileTypes: true }).flatMap((entry) => {
      const name = join(folder, entry.name)
      return entry.isDirectory() ? [name, ...this.list(name)] : [name]
    })
  }

  read(name: string): string {
    return fs.readFileSync(this.path(name), 'utf8')
  }

  /** Runs `ota-publish`; `@name` is a path in the workspace and `+key` supplies the passphrase. */
  async publish(build: Build, command: string, exits = [0]): Promise<unknown[]> {
    const home = command.includes('--home') ? '' : ' --home @publisher'
    return await this.#run(build, 'publish', command, { flags: `${home} --yes`, exits })
  }

  async node(build: Build, command: string, exits = [0]): Promise<unknown[]> {
    const flags = /--home|--service/.test(command) ? '' : ' --home @node'
    return await this.#run(build, 'node', command, { flags, exits })
  }

  /** Runs an `ota-publish` command that serves until it is interrupted, while `use` runs. */
  async whileServing(
    build: Build,
    command: string,
    use: (output: () => string) => Promise<void>
  ): Promise<void> {
    const stop = new AbortController()
    let output = ''
    const serving = this.#run(build, 'publish', command, {
      flags: ' --home @publisher',
      exits: [130],
      signal: stop.signal,
      onOutput: (all) => (output = all)
    })
    await Promise.all([serving, use(() => output).finally(() => stop.abort('SIGINT'))])
  }

  async #run(
    build: Build,
    program: 'node' | 'publish',
    command: string,
    { flags, exits, signal, onOutput }: RunOptions
  ): Promise<unknown[]> {
    const argv = `${command}${flags} --json`.split(' ').flatMap((arg) => {
      if (arg !== '+key') return [arg.replace(/^@/, `${this.root}/`)]
      return ['--passphrase-fd', String(fs.openSync(this.path('passphrase'), 'r'))]
    })
    let output = ''
    let errors = ''
    const exit = await build.run(build.programs[program](), {
      argv,
      env: this.#env(),
      stdin: Readable.from([]),
      stdout: {
        write(part: string) {
          output += part
          onOutput?.(output)
        }
      },
      stderr: { write: (part: string) => (errors += part) },
      signal: signal ?? new AbortController().signal
    })
    if (!exits.includes(exit)) throw new Error(`${command}: exit ${exit}\n${errors}${output}`)
    const lines = jsonLines(output)
    const name = /^[a-z]+(?: [a-z]+(?= |$))?/.exec(command)?.[0] ?? command
    for (const line of lines)
      this.seen.add(`ota-${program} ${name} > ${String(at(line, 'tag'))}`, line)
    return lines
  }

  #env(): NodeJS.ProcessEnv {
    const inherited = Object.entries(process.env).filter(([name]) => !/^(?:OTA|XDG)_/.test(name))
    return { ...Object.fromEntries(inherited), HOME: this.root }
  }

  /** Starts `ota-node run` of the package at `root` and returns its peer address. */
  async start(root: string, home: string, flags: readonly string[] = []): Promise<string> {
    const log = fs.openSync(this.path(`${home}.log`), 'w')
    const script = join(root, 'dist', 'bin', 'ota-node.js')
    const args = [script, 'run', '--home', this.path(home), ...LOOPBACK.split(' '), ...flags]
    const env = { ...this.#env(), NODE_OPTIONS: preloads.map((url) => `--import=${url}`).join(' ') }
    this.#launchers.set(home, spawn(process.execPath, args, { env, stdio: ['ignore', log, log] }))
    fs.closeSync(log)
    await this.until(`${home} is ready`, () => this.events(home, 'ready').length > 0)
    return String(at(this.events(home, 'ready'), '0.address'))
  }

  /** What `systemctl reload` does. */
  reload(home: string): void {
    this.#launchers.get(home)?.kill('SIGUSR2')
  }

  async stop(home: string): Promise<void> {
    const child = this.#launchers.get(home)
    if (child?.kill() === true) await once(child, 'exit')
    this.#launchers.delete(home)
  }

  events(home: string, event: string): unknown[] {
    return jsonLines(this.read(`${home}.log`)).filter((line) => at(line, 'event') === event)
  }

  /** A GET request to the control socket. */
  async control(home: string, path: string): Promise<unknown> {
    return JSON.parse(await http({ socketPath: this.path(`${home}/run/ctl.sock`), path }))
  }

  /** Reads a record of the app, or writes it if `body` is given. */
  async app(home: string, path: string, body?: string): Promise<string> {
    const port = String(at(this.events(home, 'listening').at(-1), 'address'))
      .split(':')
      .at(-1)
    return await http({ host: '127.0.0.1', port, path, method: body ? 'PUT' : 'GET' }, body)
  }

  /** Waits until the node is idle and its status has these values. */
  async settled(home: string, expected: Readonly<Record<string, unknown>>): Promise<void> {
    const isSettled = async (): Promise<boolean> => {
      const status = await this.control(home, '/status').catch(() => null)
      return Object.entries({ state: 'idle', ...expected }).every(([k, v]) => at(status, k) === v)
    }
    await this.until(`${home} has ${JSON.stringify(expected)}`, isSettled, { everyMs: 500 })
  }

  /** Waits until the node has seen the whole fleet complete the release that it runs. */
  async completed(home: string): Promise<void> {
    const release = at(await this.control(home, '/status'), 'running.release')
    await this.until(`${home} sees the rollout complete`, () =>
      this.events(home, 'completed').some((event) => at(event, 'release') === release)
    )
  }

  /** The egress check is always off: its result depends on the machine. */
  setPolicy(home: string, shadow: 'prefer' | 'off'): void {
    const policy = `\n[policy]\nphoneHome = "off"\nshadow = "${shadow}"\n`
    fs.appendFileSync(this.path(`${home}/ota-node.toml`), policy)
  }

  async until(
    what: string,
    condition: () => boolean | Promise<boolean>,
    { limitMs = 150_000, everyMs = 200 } = {}
  ): Promise<void> {
    const deadline = performance.now() + limitMs
    while (!(await condition())) {
      const hasExited = [...this.#launchers.values()].some((child) => child.exitCode !== null)
      if (hasExited || performance.now() > deadline) {
        const logs = [...this.#launchers.keys()].map((home) =>
          this.read(`${home}.log`).slice(-3_000)
        )
        throw new Error(`gave up waiting until ${what}\n${logs.join('\n')}`)
      }
      await sleep(everyMs)
    }
  }

  /** Creates a network with one signer and the invite `fleet.invite`. */
  async init(build: Build, slots = 2): Promise<void> {
    await this.publish(build, 'keys new --label signer --memory 64MiB -o @signer.card +key')
    await this.publish(build, 'init --name compat --solo --key signer +key')
    await this.publish(
      build,
      `invite --slots ${slots} --vote --label site=test -o @fleet.invite +key`
    )
  }

  /** Signs and commits the request `name.req`. */
  async commit(build: Build, name: string): Promise<void> {
    await this.publish(build, `review @${name}.req`)
    await this.publish(build, `sign @${name}.req -o @${name}.sig +key`)
    await this.publish(build, `verify @${name}.req @${name}.sig`)
    await this.publish(build, `commit @${name}.req @${name}.sig --alone ${LOOPBACK}`)
  }

  /** Publishes version `n`.0.0 and exports `r<n>.bundle`. Version 2 migrates the app's state. */
  async release(build: Build, n: number, overrides: object = {}): Promise<void> {
    const app = join(repository, 'fixtures', 'apps', n === 1 ? 'stateful-1' : 'stateful-2')
    fs.cpSync(app, this.path(`r${n}`), { recursive: true })
    const manifest = JSON.parse(this.read(`r${n}/ota.json`)) as object
    const changes = { version: `${n}.0.0`, shadow: { policy: 'prefer', window: 1 }, ...overrides }
    fs.writeFileSync(this.path(`r${n}/ota.json`), JSON.stringify({ ...manifest, ...changes }))
    fs.writeFileSync(this.path('plan.json'), JSON.stringify(plan))
    for (const cpu of ['x64', 'arm64']) {
      const patches = n === 2 && cpu === 'x64' ? '' : ' --no-patches'
      await this.publish(build, `pack @r${n} --platform linux-${cpu} -o @${cpu}.pack${patches}`)
    }
    const flags = `--kind ${n === 2 ? 'stateful' : 'code'} --nodes 2 --plan @plan.json`
    await this.publish(build, `propose @x64.pack @arm64.pack ${flags} -o @r${n}.req`)
    await this.commit(build, `r${n}`)
    await this.publish(build, `export -o @r${n}.bundle`)
  }

  async close(): Promise<void> {
    await Promise.all([...this.#launchers.keys()].map((home) => this.stop(home)))
    process.off('exit', this.#terminate)
    delete process.env['COMPAT_TRAFFIC']
    delete process.env['COMPAT_CLOCK_OFFSET']
    delete process.env['COMPAT_SKIPPED']
    removeTree(this.root)
  }
}

const plan = {
  policy: 1,
  plan: 'small',
  prefetch: '1s',
  shadow: { policy: 'off' },
  gate: { checkpoints: ['1s', '2s', '4s', '30s', '60s'], settle: '1s', windowsOpen: '1s' },
  undoSpread: '1s'
}

async function http(options: RequestOptions, body?: string): Promise<string> {
  const sent = request({ ...options, agent: false }).end(body)
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  return await text(response)
}
