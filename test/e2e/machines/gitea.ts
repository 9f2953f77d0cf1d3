/** Gitea on PostgreSQL as a release, and its clients, who reach it through Caddy. */
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { writeTree } from '../../support/core/artifact/trees.ts'
import { repoRoot } from '../../support/paths.ts'
import { giteaProgram } from './debian.ts'

/** Caddy issues certificates for such a name itself. */
export const domain = 'git.localhost'
export const clientAddress = '127.0.0.77'

/** The recipe's script, with the variables that the scenario does not change. */
const script = readFileSync(join(repoRoot, 'fixtures/examples/gitea/gitea.sh'), 'utf8').replace(
  /^settings=/m,
  `ROOT_URL=https://${domain}/\nDB_HOST=127.0.0.1:5432\n$&`
)

/** `extra` is the part of `ota.json` that the guide prescribes. */
export async function writeGitea(
  folder: string,
  version: number,
  extra: { readonly handover?: object }
): Promise<void> {
  const ota = {
    ota: 1,
    name: 'gitea',
    version: `${version}.0.0`,
    start: ['sh', 'gitea.sh', 'web'],
    startTimeout: 300,
    health: { probe: { http: 'http:/api/healthz' } },
    state: { class: 'external' },
    ...extra,
    handover: { class: 'overlap', ...extra.handover }
  }
  const tree = await writeTree(join(folder, `gitea-${version}`), { 'gitea.sh': script })
  writeFileSync(join(tree, 'ota.json'), JSON.stringify(ota))
  writeFileSync(join(tree, 'version'), String(version))
  copyFileSync(giteaProgram(), join(tree, 'gitea'))
}

/** Reads and writes over HTTPS, trusting only `ca`, until `stop`. */
export class Clients {
  readonly #ca: string
  readonly #token: string
  readonly #failures: string[] = []
  readonly #stopping = new AbortController()
  readonly #running: Promise<void>
  #sent = 0
  #writes = 0

  constructor(ca: string, token: string) {
    this.#ca = ca
    this.#token = token
    this.#running = this.#run()
  }

  /** Throws if any request has failed so far. */
  check(): string {
    assert.deepEqual(this.#failures, [])
    return `${this.#sent} requests, none failed`
  }

  /** Returns the number of acknowledged writes. */
  async stop(): Promise<number> {
    this.#stopping.abort()
    await this.#running
    return this.#writes
  }

  async #run(): Promise<void> {
    const open = new Set<Promise<unknown>>()
    while (!this.#stopping.signal.aborted) {
      const write = ++this.#sent % 4 === 0 && { emails: [`user${this.#sent}@example.test`] }
      const sending = this.#send(write)
        .catch((error: unknown) =>
          this.#failures.push(`${new Date().toISOString()} ${String(error)}`)
        )
        .finally(() => open.delete(sending))
      open.add(sending)
      await delay(200)
    }
    await Promise.all(open)
  }

  async #send(write: object | false): Promise<void> {
    const options = {
      host: '127.0.0.1',
      localAddress: clientAddress,
      ca: this.#ca,
      agent: false,
      method: write ? 'POST' : 'GET',
      path: write ? '/api/v1/user/emails' : '/api/v1/user',
      signal: AbortSignal.timeout(60_000),
      headers: {
        host: domain,
        authorization: `token ${this.#token}`,
        'content-type': 'application/json'
      }
    }
    await new Promise<void>((resolve, reject) => {
      const sent = request(options, (response) => {
        const { statusCode = 0 } = response
        const settle = (body: string): void =>
          statusCode < 300 ? resolve() : reject(new Error(`${statusCode} ${body}`))
        text(response).then(settle, reject)
      })
      sent.on('error', reject).end(write ? JSON.stringify(write) : undefined)
    })
    if (write) this.#writes++
  }
}
