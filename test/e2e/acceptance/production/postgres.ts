import assert from 'node:assert/strict'
import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync, readdirSync } from 'node:fs'
import { chown, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { Database, ServiceContext } from './service.ts'

const exec = promisify(execFile)
const installed = '/usr/lib/postgresql'

/** Debian's PostgreSQL, in a cluster of its own that listens only on loopback. */
export class Postgres implements Database {
  readonly #context: ServiceContext
  readonly #port: string
  readonly #bin: string
  #server: ChildProcess | null = null

  constructor(context: ServiceContext, port: number) {
    assert.ok(existsSync(installed), 'postgresql is not installed')
    this.#context = context
    this.#port = String(port)
    this.#bin = join(installed, String(Math.max(...readdirSync(installed).map(Number))), 'bin')
  }

  async start(): Promise<void> {
    const { folder, account } = this.#context
    const data = join(folder, 'postgres')
    const options = { cwd: '/', env: {}, ...account }
    if (!existsSync(data)) {
      await mkdir(data)
      if (account !== undefined) await chown(data, account.uid, account.gid)
      await exec(join(this.#bin, 'initdb'), ['-U', 'shop', '-E', 'UTF8', '-N', data], options)
    }
    const address = ['-h', '127.0.0.1', '-p', this.#port]
    const log = openSync(join(folder, 'postgres.log'), 'a')
    const server = spawn(join(this.#bin, 'postgres'), ['-D', data, ...address, '-k', ''], {
      ...options,
      stdio: ['ignore', log, log]
    })
    closeSync(log)
    this.#server = server
    const isReady = async (): Promise<boolean> =>
      (
        await once(spawn(join(this.#bin, 'pg_isready'), address, { stdio: 'ignore' }), 'exit')
      )[0] === 0
    while (!(await isReady())) {
      assert.ok(server.exitCode === null, 'PostgreSQL did not start: see postgres.log')
      await sleep(200)
    }
  }

  async stop(): Promise<void> {
    const server = this.#server
    this.#server = null
    // A fast shutdown, which does not wait for clients.
    if (server?.kill('SIGINT') === true) await once(server, 'exit')
  }
}
