// Five instances of the library guide's chat, with no `ota-node` and no publisher that stays online.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { stop } from '../../demo/processes.ts'
import { ChatInstance, chatVersion } from '../../support/library/chat-instance.ts'
import { binPath } from '../../support/paths.ts'
import { waitFor } from '../../support/wait.ts'
import type { CaseContext } from '../install/matrix.ts'
import { CommandError, Shell } from '../install/shell.ts'

const size = 5

export async function runChatScenario(context: CaseContext, bootstrap: string): Promise<void> {
  const { folder, signal } = context
  const bin = join(folder, 'bin')
  await mkdir(bin)
  await symlink(binPath('ota-publish'), join(bin, 'ota-publish'))
  const scenario = new ChatScenario(new Shell({ folder, bin, signal }), context.log)
  try {
    await scenario.install(bootstrap)
    await scenario.spreadGoodRelease()
    await scenario.haltBadRelease()
  } finally {
    await scenario.close()
  }
}

const hasFailedTwice = ({ versions, runs }: ChatInstance): boolean =>
  versions.filter((version) => version === '1.0.3').length >= 2 && runs === '1.0.2'

class ChatScenario {
  readonly #shell: Shell
  readonly #log: (text: string) => void
  readonly #instances: ChatInstance[] = []
  #shown = ''

  constructor(shell: Shell, log: (text: string) => void) {
    this.#shell = shell
    this.#log = log
  }

  async install(bootstrap: string): Promise<void> {
    const shell = this.#shell
    const addresses = ['--bootstrap', bootstrap, '--host', '127.0.0.1']
    const init = await shell.withKey(
      'init',
      '--name',
      'chat',
      '--solo',
      '--slots',
      '64',
      ...addresses
    )
    const [network = ''] = /[a-z0-9]{52}@1:[a-z0-9]{52}/.exec(JSON.stringify(init)) ?? []
    const invite = await readFile(join(shell.folder, 'chat.invite'), 'utf8')
    await this.#release('1.0.1', 0.01, '--alone')
    const seeder = await shell.start('seed', 'ota-publish', 'seed')
    for (let slot = 0; slot < size; slot++) {
      const options = { network, invite, slot, bootstrap, typesEveryMs: 2 * SECOND }
      this.#instances.push(new ChatInstance(join(shell.folder, `chat-${slot}`), options))
    }
    // The baseline of the next release.
    await this.#until('messages', () => this.#instances.every(({ messages }) => messages > 200))
    await stop(seeder, MINUTE)
  }

  async spreadGoodRelease(): Promise<void> {
    const review = await this.#release('1.0.2', 0.01, '--seeds', '1')
    assert.ok(this.#count('1.0.2') <= 1, 'the publisher has left before the rollout widened')
    await this.#until('1.0.2 everywhere', () => this.#count('1.0.2') === size)
    await this.#awaitState('1.0.2', 'completed')
    for (const { versions } of this.#instances) assert.deepEqual(versions, ['1.0.1', '1.0.2'])
    assert.match(
      review,
      /in 5 programs with the library, by .*metric errors$/m,
      'the review says what judges the release'
    )
  }

  async haltBadRelease(): Promise<void> {
    await this.#release('1.0.3', 0.5, '--seeds', '1')
    await this.#until('the second rollback', () => this.#instances.some(hasFailedTwice))
    await this.#awaitState('1.0.3', 'halted')
    // Long enough for the next instance to begin, if the halt had not reached it.
    await sleep(3 * MINUTE, undefined, { signal: this.#shell.signal })
    assert.equal(this.#count('1.0.3'), 1, 'it stayed on one instance')
    for (const { runs, unexpected } of this.#instances) {
      assert.equal(runs, '1.0.2')
      assert.deepEqual(unexpected, [])
    }
    await this.#readFailure()
  }

  async close(): Promise<void> {
    await Promise.all([this.#shell.close(), ...this.#instances.map((one) => one.stop())])
  }

  async #readFailure(): Promise<void> {
    const status = await readFile(join(this.#shell.folder, 'status-1.0.3.log'), 'utf8')
    assert.doesNotMatch(status, /ota-node/, 'the advice suits a program')
    const [, node = ''] = /ota-publish why (\w{8})/.exec(status) ?? []
    const answer = JSON.stringify(
      await this.#shell.run('ota-publish', 'why', node, '--passphrase-fd', '3')
    )
    assert.match(answer, /the mean of metric errors was 0\.0\d* .* and 0\.[45]\d* .* after it/)
  }

  /** The instances that have ever loaded this version. */
  #count(version: string): number {
    return this.#instances.filter(({ versions }) => versions.includes(version)).length
  }

  /** Returns the command's output. */
  async #release(version: string, failedShare: number, ...flags: string[]): Promise<string> {
    const app = join(this.#shell.folder, 'app')
    await mkdir(app, { recursive: true })
    for (const [name, text] of Object.entries(chatVersion(version, failedShare)))
      await writeFile(join(app, name), text)
    // Without `--json`, which leaves out the review's sentences.
    const command = `ota-publish release app ${flags.join(' ')} --yes --passphrase-fd 3 3<passphrase`
    const child = await this.#shell.start(`release-${version}`, 'sh', '-c', command)
    await once(child, 'exit')
    const output = await readFile(join(this.#shell.folder, `release-${version}.log`), 'utf8')
    assert.equal(child.exitCode, 0, output)
    this.#log(`${version} is published, and the publisher has left`)
    return output
  }

  /** Each look is a short visit of the publisher, after the instances have done their part. */
  async #awaitState(version: string, state: string): Promise<void> {
    const isReached = async (): Promise<boolean> => {
      const output = await this.#shell.run('ota-publish', 'status').then(
        (lines) => JSON.stringify(lines),
        (error: unknown) => {
          if (error instanceof CommandError) return error.message
          throw error
        }
      )
      await writeFile(join(this.#shell.folder, `status-${version}.log`), output)
      return output.includes(`"state":"${state}"`)
    }
    await this.#until(`${version} ${state}`, isReached, MINUTE)
  }

  async #until(what: string, isDone: () => boolean | Promise<boolean>, everyMs = SECOND) {
    const check = async (): Promise<boolean> => {
      const shown = this.#instances.map(({ runs }) => runs).join(' ')
      if (shown !== this.#shown) this.#log((this.#shown = shown))
      return await isDone()
    }
    await waitFor(what, check, { timeoutMs: 40 * MINUTE, everyMs, signal: this.#shell.signal })
    this.#log(what)
  }
}
