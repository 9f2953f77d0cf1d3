/** The app that the machines run, and its publisher, which uses the archive's `ota-publish`. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { stop } from '../../demo/processes.ts'
import { writeTree } from '../../support/core/artifact/trees.ts'
import type { CaseContext } from '../install/matrix.ts'
import { Shell } from '../install/shell.ts'
import { networkFlags } from '../platforms/signer.ts'
import { until } from '../platforms/foreign-node.ts'

export interface Answer {
  readonly version: number
  readonly pid: number
  /** The path and architecture of the app's Node. */
  readonly node: string
  readonly arch: string
}

export async function ask(): Promise<Answer | null> {
  const body = await new Promise<string>((resolve, reject) => {
    const options = { agent: false, signal: AbortSignal.timeout(20_000) }
    get('http://127.0.0.1:8080', options, (response) => resolve(text(response))).on('error', reject)
  }).catch(() => null)
  return body === null ? null : (JSON.parse(body) as Answer)
}

export async function untilServed(version: number): Promise<Answer> {
  await until(`version ${version} to be served`, async () => (await ask())?.version === version)
  return (await ask())!
}

/** Sends requests while `action` runs, and requires an answer to each. */
export async function withoutDowntime(action: () => Promise<unknown>): Promise<string> {
  const done = new AbortController()
  let [answered, failed] = [0, 0]
  const load = async (): Promise<void> => {
    while (!done.signal.aborted) {
      if ((await ask()) === null) failed++
      else answered++
      await delay(100)
    }
  }
  await Promise.all([load(), action().finally(() => done.abort())])
  assert.equal(failed, 0, `${failed} requests failed`)
  return `${answered} requests, none failed`
}

export class Site {
  readonly shell: Shell

  constructor({ folder, signal }: CaseContext, unpacked: string) {
    this.shell = new Shell({ folder, bin: join(unpacked, 'bin'), signal })
  }

  /** Writes `demo.invite`, and seeds version 1 while `install` runs. */
  async publishFirst(install: () => Promise<unknown>): Promise<void> {
    await this.shell.withKey('init', ...networkFlags('demo', 49_911))
    await this.#release(1, 'off', '--alone')
    const seeder = await this.shell.start('seed', 'ota-publish', 'seed')
    try {
      await install()
    } finally {
      await stop(seeder, 10_000)
    }
  }

  /** Returns when the rollout has completed. A required shadow proves that the jail works. */
  async release(version: number, shadow: 'require' | 'off' = 'require'): Promise<Answer> {
    await this.#release(version, shadow, '--wait', '--timeout', '10m')
    return await untilServed(version)
  }

  async #release(version: number, shadow: string, ...flags: readonly string[]): Promise<void> {
    const { folder } = this.shell
    const plan = { policy: 1, plan: 'fast', shadow: { policy: shadow } }
    writeFileSync(join(folder, 'plan.json'), JSON.stringify(plan))
    const site = await writeTree(join(folder, `site-${version}`), {
      'ota.json': JSON.stringify({
        ota: 1,
        name: 'site',
        version: `${version}.0.0`,
        start: ['node', 'server.cjs'],
        startTimeout: 300,
        listen: [{ name: 'http', default: '127.0.0.1:8080' }],
        health: { probe: { http: 'http:/' } },
        handover: { class: 'overlap', proxy: 'bytes', warm: 2, observe: 2 },
        shadow: { window: 2 },
        state: { class: 'none' }
      }),
      'server.cjs': `const { pid, execPath: node, arch } = process
        const answer = JSON.stringify({ version: ${version}, pid, node, arch })
        require('node:http').createServer((_, response) => response.end(answer))
          .listen(process.env.PORT, '127.0.0.1')`
    })
    await this.shell.withKey('release', site, '--plan', 'plan.json', '--platform', 'any', ...flags)
  }
}
