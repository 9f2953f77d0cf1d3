import { dirname, join } from 'node:path'
import { sleep } from '../../../../core/base/sleep.ts'
import { SECOND } from '../../../../core/base/units.ts'
import type { Pointer } from '../../../../core/records/current-pointer.ts'
import type { Activate } from '../../../../core/records/ota-json/types.ts'
import { fromText, toText } from '../../../../core/base/bytes.ts'
import { isOtaError, attempt } from '../../../../core/base/errors.ts'
import { SerialQueue } from '../../../../core/base/queue.ts'
import * as json from '../../../../core/records/json-format.ts'
import type { RunnerContext } from '../../runner/runner.ts'
import { installationOf, type Installation } from '../../spec/installation.ts'
import { runActivate, type ActivateResult } from './activate-command.ts'
import { readDataSpec, serviceSettingsOf } from './data-spec.ts'

/** They outlast the 10 s for which systemd refuses to start a unit that has crashed repeatedly. */
const retryDelaysMs = [SECOND, 2 * SECOND, 4 * SECOND, 8 * SECOND]

interface ActivateOptions {
  readonly signal: AbortSignal
  readonly retries: boolean
  /** Points the link at the release. Returns why that failed, or null. */
  readonly link: () => Promise<string | null>
}

/** Makes sure that `activate` runs at least once after each move of the link. */
export class Activation {
  readonly #deps: RunnerContext
  readonly #record: ActivationRecord
  readonly #closing = new AbortController()

  constructor(deps: RunnerContext) {
    this.#deps = deps
    this.#record = new ActivationRecord(deps)
  }

  async isDone(release: string): Promise<boolean> {
    const last = await this.#record.read()
    return last?.release === release && last.isDone
  }

  /** The release whose command has begun and has yet to succeed for the linked files. */
  async unfinished(): Promise<string | null> {
    const last = await this.#record.read()
    return last?.isDone === false ? last.release : null
  }

  /** Makes the next start of `release` run its command again. */
  async invalidate(release: string): Promise<void> {
    if (await this.isDone(release)) await this.#record.write({ release, isDone: false })
  }

  async activate(
    app: Installation,
    activate: Activate,
    options: ActivateOptions
  ): Promise<ActivateResult> {
    const { release } = app.spec
    const { signal, retries, link } = options
    await this.#record.read()
    await this.#record.write({ release, isDone: false })
    const message = await link()
    if (message !== null) return { output: '', refusal: { reason: 'denied', message } }
    const result = await this.#run(app, activate, retries, signal)
    if (result.refusal === null && !signal.aborted) {
      await this.#record.write({ release, isDone: true })
    }
    return result
  }

  /** Call it before the link is pointed at `release`. */
  async beforeLink(release: string | null, pointer: Pointer | null): Promise<void> {
    const last = await this.#record.read()
    if (last === null || last.release === release) return
    // After an upgrade, only the new release says what to run.
    if (pointer?.prev?.release === last.release) await this.#record.write(null)
    else await this.invalidate(last.release)
  }

  /**
   * Call it once the link points at `release`. If a withdrawn release has touched the service and
   * no other command follows, runs that release's command again. A failure is only reported.
   */
  async afterLink(release: string | null): Promise<void> {
    const { failures, log } = this.#deps
    const { signal } = this.#closing
    const withdrawn = await this.unfinished()
    if (withdrawn === null || withdrawn === release) return
    if (release !== null && (await this.#commandOf(release)) !== null) return
    const found = await this.#commandOf(withdrawn)
    // Without files, a service is not expected to start.
    const result = found && (await this.#run(found.app, found.activate, release !== null, signal))
    if (signal.aborted) return
    await this.#record.write(null)
    if (release === null || !result?.refusal) return
    const { reason: _reason, ...failure } = result.refusal
    const message = `after the rollback, ${failure.message}`
    log('activate-failed', { release: withdrawn, message })
    failures.record({ ...failure, release: withdrawn, source: 'hook', message })
  }

  close(): void {
    this.#closing.abort()
  }

  /** A command that hung or was not allowed is not retried at once. */
  async #run(
    app: Installation,
    activate: Activate,
    retries: boolean,
    signal: AbortSignal
  ): Promise<ActivateResult> {
    const delays = retries ? [...retryDelaysMs] : []
    let result: ActivateResult = { output: '', refusal: null }
    while (!signal.aborted) {
      result = await runActivate(this.#deps, app, activate, signal)
      const delayMs = delays.shift()
      if (typeof result.refusal?.exitCode !== 'number' || delayMs === undefined) break
      await sleep(this.#deps.clock, delayMs, signal)
    }
    return result
  }

  /** Null also if the run spec cannot be read. */
  async #commandOf(
    release: string
  ): Promise<{ readonly app: Installation; readonly activate: Activate } | null> {
    const spec = await readDataSpec(this.#deps, release)
    const settings = spec && serviceSettingsOf(spec)
    if (spec === null || settings === null) return null
    const app = installationOf(this.#deps, spec, this.#deps.state().pointer?.gen)
    return { app, activate: settings.activate }
  }
}

interface StoredActivation {
  /** The release whose command began last. */
  readonly release: string
  /** The command has succeeded, and the link has not moved since. */
  readonly isDone: boolean
}

const format = json.object<StoredActivation & { readonly v: 1 }>({
  v: ['v', json.oneOf(1)],
  release: ['release', json.string],
  isDone: ['done', json.boolean]
})

/**
 * Remembers in `daemon/activation.json` what the service has loaded, so that a new daemon can tell
 * whether the command is still due. Losing the file only repeats the command.
 */
class ActivationRecord {
  readonly #deps: Pick<RunnerContext, 'disk' | 'log'>
  readonly #path: string
  readonly #writes = new SerialQueue()
  #loading: Promise<void> | null = null
  #value: StoredActivation | null = null

  constructor(deps: Pick<RunnerContext, 'disk' | 'home' | 'log'>) {
    this.#deps = deps
    this.#path = join(deps.home.path, 'daemon', 'activation.json')
  }

  async read(): Promise<StoredActivation | null> {
    await (this.#loading ??= this.#load())
    return this.#value
  }

  /** Call `read` first. A full or failing disk must not keep a rollback from running. */
  async write(value: StoredActivation | null): Promise<void> {
    const { disk } = this.#deps
    const store = async (): Promise<void> => {
      if (value === null) return await disk.remove(this.#path)
      await disk.makeFolder(dirname(this.#path), 0o700)
      await disk.writeDurable(this.#path, fromText(json.stringify(format, { v: 1, ...value })))
    }
    this.#value = value
    await this.#writes.run(async () => {
      // An outdated record could skip a command.
      if (!(await this.#attempt(store))) await this.#attempt(() => disk.remove(this.#path))
    })
  }

  async #load(): Promise<void> {
    await this.#attempt(async () => {
      const bytes = await this.#deps.disk.read(this.#path)
      if (bytes !== null) this.#value = json.parse(format, toText(bytes), `"${this.#path}"`)
    })
  }

  async #attempt(action: () => Promise<void>): Promise<boolean> {
    const error = await attempt(action)
    if (isOtaError(error)) this.#deps.log('activation-not-recorded', { message: error.message })
    return !isOtaError(error)
  }
}
