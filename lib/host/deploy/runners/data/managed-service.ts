import type { SlotName } from '../../../../core/cutover/state.ts'
import { activateText } from '../../../../core/records/ota-json/activate-section.ts'
import { HealthMonitor, type HealthChange } from '../../health/health-monitor.ts'
import type { RunCommand, RunnerContext } from '../../runner/runner.ts'
import { placeholderExpander, spawnOrder } from '../../spec/environment.ts'
import type { Installation } from '../../spec/installation.ts'
import type { Activation } from './activation.ts'
import type { DataKeeper } from './data-keeper.ts'
import { readDataSpec, serviceSettingsOf, type ServiceSettings } from './data-spec.ts'

/** A service that has its own manager, in the node's status. */
export interface ServiceView {
  readonly command: string
  readonly health: 'activating' | 'starting' | 'well' | 'bad'
}

export interface ManagedServiceDeps extends RunnerContext {
  readonly activation: Activation
  readonly keeper: Pick<DataKeeper, 'pin' | 'unpin'>
}

/** One release's time in a slot: its `activate` command, and then its probes and metrics. */
export class ManagedService {
  readonly #deps: ManagedServiceDeps
  readonly #slot: SlotName
  readonly #stopping = new AbortController()
  #app: Installation
  #settings: ServiceSettings
  #health: ServiceView['health'] = 'activating'
  /** Of the command. The service's own output is with its manager. */
  #output = ''

  constructor(
    deps: ManagedServiceDeps,
    slot: SlotName,
    app: Installation,
    settings: ServiceSettings
  ) {
    this.#deps = deps
    this.#slot = slot
    this.#app = app
    this.#settings = settings
  }

  get release(): string {
    return this.#app.spec.release
  }

  get view(): ServiceView {
    return { command: activateText(this.#settings.activate.run), health: this.#health }
  }

  /** `restart`: the release is installed, and the service may have loaded it already. */
  async start(restart: boolean): Promise<void> {
    const { activation, keeper, failures, emit } = this.#deps
    const { release } = this
    const { signal } = this.#stopping
    if (restart) await this.#applySettings()
    else failures.clear(release)
    const isLoaded = restart && (await activation.isDone(release))
    if (signal.aborted) return
    if (isLoaded) return this.#watch()
    const link = async () => (signal.aborted ? null : await keeper.pin(release))
    const options = { signal, retries: restart, link }
    const result = await activation.activate(this.#app, this.#settings.activate, options)
    if (this.#stopping.signal.aborted) return
    this.#output = result.output
    if (result.refusal === null) return this.#watch()
    const { reason, ...failure } = result.refusal
    this.#health = 'bad'
    keeper.unpin(release)
    failures.record({ ...failure, release, source: 'app' })
    emit({ tag: 'start-failed', slot: this.#slot, reason })
  }

  /** Stops the node's work. The service keeps running. */
  stop(): void {
    this.#stopping.abort()
  }

  /** Without a readable run spec, the earlier settings stay in force. */
  async #applySettings(): Promise<void> {
    const { release } = this
    await this.#deps.reapplyConfig(release)
    const spec = (await readDataSpec(this.#deps, release)) ?? this.#app.spec
    this.#app = { ...this.#app, spec }
    this.#settings = serviceSettingsOf(spec) ?? this.#settings
  }

  #watch(): void {
    const { clock, home, measure } = this.#deps
    const { spec, gen, paths } = this.#app
    const { addresses } = this.#settings
    const { signal } = this.#stopping
    const { cwd, env } = spawnOrder(spec, gen, paths)
    const fill = placeholderExpander(spec, paths)
    const run: RunCommand = async (argv, bounds) =>
      await home.commands.run(argv.map(fill), { cwd, env, signal, ...bounds })
    const probe = async (argv: readonly string[], timeMs: number) => await run(argv, { timeMs })
    const target = { addresses, startedMs: clock.steadyMs(), run: probe }
    const monitor: HealthMonitor = new HealthMonitor(clock, spec, target, (change) =>
      this.#onHealthChange(change, monitor.failure)
    )
    this.#health = 'starting'
    signal.addEventListener('abort', () => monitor.stop())
    monitor.start()
    measure({ slot: this.#slot, release: spec.release, addresses, run }, signal)
  }

  #onHealthChange(change: HealthChange, probe: string | null): void {
    const { failures, emit } = this.#deps
    const { release, badForMs, startTimeoutMs } = this.#app.spec
    this.#health = change === 'healthy' ? 'well' : 'bad'
    if (change !== 'healthy') {
      const message =
        change === 'unhealthy'
          ? `the service was unhealthy for ${badForMs} ms`
          : `the service was not healthy within ${startTimeoutMs} ms`
      failures.record({ release, source: 'app', message, probe, output: this.#output })
    }
    const slot = this.#slot
    emit(
      change === 'start-timeout' ? { tag: change, slot, isExternal: true } : { tag: change, slot }
    )
  }
}
