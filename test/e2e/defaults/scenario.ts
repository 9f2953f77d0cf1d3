import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { EXIT } from '../../../lib/core/base/error-codes.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { reservePort } from '../../support/ports.ts'
import type { ClusterNode } from '../acceptance/cluster.ts'
import { CommandError, type Shell } from '../install/shell.ts'
import { Visitors, writeSite, type Defect } from './site.ts'
import { formatMinutes, Timeline } from './timeline.ts'
import { waitFor } from '../../support/wait.ts'
import { readStatus } from '../../support/daemon/running-node.ts'

const goodReleaseMsMax = 25 * MINUTE
/** Longer than the target, so that a slow release is measured and the later steps still run. */
const stepTimeoutMs = 45 * MINUTE
const pollMs = 2 * SECOND

/** Three servers under traffic, with the README's commands. */
export class DefaultsScenario {
  readonly #shell: Shell
  readonly #timeline: Timeline
  readonly #nodes: ClusterNode[] = []
  #visitors: readonly Visitors[] = []

  constructor(shell: Shell, log: (text: string) => void) {
    this.#shell = shell
    this.#timeline = new Timeline(log)
  }

  /** A first install, a good release, a broken one and its fix. */
  async run(bootstrap: string): Promise<void> {
    try {
      await this.#install(bootstrap)
      const goodMs = await this.#complete('2.0.0', 'a good release')
      await this.#stopBroken('3.0.0', '2.0.0')
      await this.#complete('4.0.0', 'its fix')
      assert.ok(goodMs <= goodReleaseMsMax, `the good release took ${formatMinutes(goodMs)}`)
      const failed = this.#answers().filter((answer) => !/ 200$|^3\.0\.0 404$/.test(answer))
      assert.deepEqual(failed, [], `requests failed: ${failed.join(', ')}`)
    } finally {
      this.#stopVisitors()
    }
  }

  /** A release that fails every request from its start, and one that does so from its sixth minute. */
  async runGrossFailures(bootstrap: string): Promise<void> {
    try {
      await this.#install(bootstrap)
      const early = await this.#haltFailing('2.0.0', 0)
      const late = await this.#haltFailing('3.0.0', 300)
      assert.ok(early.haltMs <= 5 * MINUTE, `the halt took ${formatMinutes(early.haltMs)}`)
      for (const { lengthsMs } of [early, late]) {
        const longestMs = Math.max(...lengthsMs.flat())
        assert.ok(longestMs < 3 * MINUTE, `requests failed for ${formatMinutes(longestMs)}`)
        assert.equal(lengthsMs.flatMap((times) => times.slice(1)).length, 1, 'second attempts')
      }
    } finally {
      this.#stopVisitors()
    }
  }

  /** Returns the time from the first error until the halt, and by node how long errors lasted each time. */
  async #haltFailing(version: string, afterS: number) {
    this.#timeline.begin(`a release that answers 500 after ${afterS} s, ${version}`)
    const isHalted = (): boolean =>
      this.#nodes.some(
        ({ status }) => status?.rollout?.label === version && status.rollout.phase === 'halted'
      )
    const [, haltedMs] = await Promise.all([
      this.#release(version, { status: 500, afterS }),
      this.#until('the halt', isHalted, stepTimeoutMs).then(() => performance.now())
    ])
    await this.#untilServing('1.0.0')
    const outages = this.#visitors.map((from) =>
      from.outages.filter((one) => one.version === version)
    )
    const lengthsMs = outages.map((own) => own.map(({ fromMs, toMs }) => toMs - fromMs))
    const haltMs = haltedMs - Math.min(...outages.flat().map(({ fromMs }) => fromMs))
    const lengths = lengthsMs.map((times) => times.map(formatMinutes).join(' and ') || 'never')
    this.#timeline.note(`halted ${formatMinutes(haltMs)} after the first error`)
    this.#timeline.note(`the nodes failed requests for ${lengths.join('; ')}`)
    return { haltMs, lengthsMs }
  }

  #stopVisitors(): void {
    for (const [index, visitors] of this.#visitors.entries()) {
      visitors.stop()
      const counts = [...visitors.answers].map(([answer, count]) => `${count} × ${answer}`)
      this.#timeline.note(`n${index} answered ${counts.join(', ')}`)
    }
  }

  /** Only the homes and addresses differ from the README, since all nodes share this machine. */
  async #install(bootstrap: string): Promise<void> {
    const shell = this.#shell
    this.#timeline.begin('first install')
    const network = ['--bootstrap', bootstrap, '--host', '127.0.0.1']
    await shell.withKey('init', '--name', 'demo', ...network)
    for (const name of ['n0', 'n1', 'n2']) {
      const [home, port] = [join(shell.folder, name), await reservePort()]
      const local = ['--home', home, '--listen', `http=tcp:127.0.0.1:${port}`, ...network]
      await shell.start(name, 'ota-node', 'run', '--invite', 'demo.invite', ...local)
      this.#nodes.push({ home, port, status: null })
    }
    await this.#until('the nodes', () => this.#nodes.every(({ status }) => status !== null))
    assert.equal(await this.#release('1.0.0'), 0, 'the first release failed')
    await this.#until('1.0.0', () => this.#nodes.every(({ status }) => status?.running))
    this.#visitors = this.#nodes.map(({ port }) => new Visitors(port))
    const isIdle = (): boolean => this.#nodes.every(({ status }) => status?.state === 'idle')
    await this.#until('the end of the first trial', isIdle)
  }

  /** Returns the time from the command's start to its exit. */
  async #complete(version: string, step: string): Promise<number> {
    this.#timeline.begin(`${step}, ${version}`)
    assert.equal(await this.#release(version), 0, `${step} did not complete`)
    const { elapsedMs } = this.#timeline
    await this.#untilServing(version)
    return elapsedMs
  }

  async #stopBroken(version: string, previous: string): Promise<void> {
    this.#timeline.begin(`a release that answers 404, ${version}`)
    const exitCode = await this.#release(version, { status: 404, afterS: 0 })
    assert.equal(exitCode, EXIT.HALTED, 'it was not halted')
    await this.#untilServing(previous)
    const exposed = this.#answers().filter((answer) => answer === `${version} 404`).length
    assert.equal(exposed, 1, `${exposed} nodes served it`)
    const isHalted = (): boolean =>
      this.#nodes.every(({ status }) => status?.rollout?.phase === 'halted')
    await this.#until('the halt on every node', isHalted)
  }

  /** Returns the exit code of `release --wait`, whose output is kept in `release-VERSION.log`. */
  async #release(version: string, defect?: Defect): Promise<number | null> {
    const shell = this.#shell
    await writeSite(join(shell.folder, 'app'), version, defect)
    let isOver = false
    const command = shell
      .withKey('release', 'app', '--wait', '--timeout', `${stepTimeoutMs / MINUTE}m`)
      .then(
        (lines) => ({ exitCode: 0, output: lines.map((line) => JSON.stringify(line)).join('\n') }),
        (error: unknown) => {
          if (error instanceof CommandError)
            return { exitCode: error.exitCode, output: error.message }
          throw error
        }
      )
      .finally(() => (isOver = true))
    const watched = this.#until('the verdict', () => isOver, 2 * stepTimeoutMs)
    const [{ exitCode, output }] = await Promise.all([command, watched])
    await writeFile(join(shell.folder, `release-${version}.log`), output)
    const summary = output.match(/(?<="summary":").*?(?=",")/g)?.at(-1) ?? output.slice(-400)
    this.#timeline.note(`release --wait exits ${exitCode}: ${summary}`)
    return exitCode
  }

  async #untilServing(version: string): Promise<void> {
    const isServing = (): boolean => this.#visitors.every((from) => from.version === version)
    await this.#until(`${version} on every node`, isServing)
  }

  /** Each kind of answer, once for every node that gave it. */
  #answers(): readonly string[] {
    return this.#visitors.flatMap(({ answers }) => [...answers.keys()])
  }

  async #until(what: string, isDone: () => boolean, timeoutMs = 15 * MINUTE): Promise<void> {
    const poll = async (): Promise<boolean> => {
      for (const [index, node] of this.#nodes.entries()) {
        node.status = await readStatus(node.home)
        this.#timeline.observe(`n${index}`, node.status)
      }
      return isDone()
    }
    await waitFor(what, poll, { timeoutMs, everyMs: pollMs, signal: this.#shell.signal })
  }
}
