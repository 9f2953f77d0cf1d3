/** An app whose fate depends on its variables. The real handover of settings gives them to it. */
import { fromText } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import type { Clock } from '../../../lib/core/base/ports.ts'
import { SECOND } from '../../../lib/core/base/units.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import { awaitsNewSettings } from '../../../lib/core/cutover/edges/new-settings.ts'
import { isRestartOp } from '../../../lib/core/cutover/edges/operation.ts'
import type { CutoverState, SlotName } from '../../../lib/core/cutover/state.ts'
import type { JournalDraft } from '../../../lib/core/records/journal-line.ts'
import { decodeOtaJson } from '../../../lib/core/records/ota-json/decode.ts'
import type { VariablesPort } from '../../../lib/daemon/node/dependencies.ts'
import { handoverStateOf } from '../../../lib/daemon/node/variables-controller.ts'
import { FailureStore } from '../../../lib/host/deploy/diagnostics/failure-store.ts'
import { VariablesStore } from '../../../lib/host/deploy/home/variables-store.ts'
import {
  SettingsHandover,
  type SettingsHandoverDeps
} from '../../../lib/host/deploy/settings-handover.ts'
import { ChannelVariables, withVariables } from '../../../lib/host/deploy/spec/channel-variables.ts'
import {
  mergeRunSpec,
  noLocalApp,
  readRunSpec,
  writeRunSpec
} from '../../../lib/host/deploy/spec/runspec.ts'
import { App, type AppWorld } from './app.ts'
import type { Host } from './network.ts'

export type Env = Readonly<Record<string, string>>

/** A value starts with its flaw. `local-N` fails to start only on the server with that number. */
export function hasFlaw(env: Env, flaw: string): boolean {
  return Object.values(env).some((value) => value.startsWith(`${flaw} `))
}

const lateExitMs = 20 * SECOND
const ota = decodeOtaJson(
  fromText(
    JSON.stringify({
      ota: 1,
      name: 'app',
      version: '1',
      start: ['app'],
      health: { probe: { alive: 5 } },
      listen: [{ name: 'http', default: '127.0.0.1:8080' }],
      handover: { class: 'overlap', proxy: 'bytes', warm: 300 },
      state: { class: 'none' }
    })
  )
)

export class VariablesApp extends App {
  /** The server's own environment file. */
  own: Env = {}
  onStart: (env: Env) => void = noop
  readonly #host: Host
  readonly #envs = new Map<SlotName, Env>()
  #starting: Env = {}
  #process: {
    settings: SettingsHandover
    clock: Clock
    enqueue(task: () => Promise<void>): void
  } | null = null
  #state: CutoverState | null = null

  constructor(host: Host, world: AppWorld) {
    super(host, world)
    this.#host = host
  }

  /** That of the process that serves. */
  get env(): Env | null {
    const { routed, slots } = this
    return routed !== null && slots[routed]?.status === 'healthy' ? this.#envs.get(routed)! : null
  }

  /** What the daemon wires together for the variables. */
  async connect(clock: Clock, isAlive: () => boolean): Promise<VariablesPort> {
    const { home } = this
    const { disk } = this.#host
    for (const name of ['daemon', 'run', 'versions']) await disk.makeFolder(`${home.path}/${name}`)
    const store = await VariablesStore.open({ disk, log: noop, home: home.path, channel: 'stable' })
    const variables = new ChannelVariables(store.memory)
    this.#state = this.recovered.state
    const state = (): CutoverState => this.#state!
    const currentSpec = async (release: string) =>
      mergeRunSpec(
        { release, ota },
        withVariables({ ...noLocalApp, env: this.own }, variables.for(release, state()))
      )
    let queue = Promise.resolve()
    const enqueue = (task: () => Promise<void>) =>
      void (queue = queue.then(async () => isAlive() && (await task())).then(noop))
    const settings = new SettingsHandover({
      clock,
      disk,
      home,
      log: noop,
      state,
      enqueue,
      failures: new FailureStore(clock, disk, home.path),
      runners: { find: () => ({ program: {} }) } as unknown as SettingsHandoverDeps['runners'],
      files: {
        currentSpec,
        reapplyConfig: async (release) =>
          void (await writeRunSpec(disk, home.runSpec(release), await currentSpec(release)))
      },
      isMemoryLow: async () => false,
      emit: (event) => this.tell(event)
    })
    this.#process = { settings, clock, enqueue }
    return {
      store,
      own: this.own,
      handover: () => handoverStateOf(settings.view),
      apply: (next) => {
        if (!variables.assign(next, state().pointer?.release ?? null)) return
        settings.onChanged()
        if (awaitsNewSettings(state())) this.tell({ tag: 'reconfigured' })
      }
    }
  }

  override async append(
    lines: readonly JournalDraft[],
    state: CutoverState,
    notes: readonly (readonly [string, string])[] = []
  ): Promise<void> {
    await super.append(lines, state, notes)
    this.#state = state
    this.#process!.settings.onStep(lines, state)
  }

  override async note(key: string, text: string): Promise<void> {
    this.notes.set(key, text)
  }

  override perform(command: Command): boolean {
    if (['fetch', 'confirm', 'report', 'alarm'].includes(command.tag)) return false
    const process = this.#process!
    const { settings } = process
    process.enqueue(async () => {
      if (command.tag === 'start') {
        const { op } = this.#state!
        if (op === null || !isRestartOp(op) || command.restart)
          await settings.reapply(command.release)
        await this.#prepare(command.slot, command.release)
      }
      super.perform(command)
    })
    return true
  }

  override cannotStart(build: Parameters<App['cannotStart']>[0]): boolean {
    const flaws = ['crash', `local-${this.#host.id}`]
    return super.cannotStart(build) || flaws.some((flaw) => hasFlaw(this.#starting, flaw))
  }

  protected override failsRequests(): boolean {
    return hasFlaw(this.env ?? {}, 'errors')
  }

  async #prepare(slot: SlotName, release: string): Promise<void> {
    const { env } = await readRunSpec(this.#host.disk, this.home.runSpec(release))
    this.#envs.set(slot, (this.#starting = env))
    this.onStart(env)
    if (!hasFlaw(env, 'late')) return
    this.#process!.clock.after(lateExitMs, () => this.#envs.get(slot) === env && this.crash(slot))
  }

  crash(slot = this.routed): void {
    if (slot === null || this.slots[slot]?.status !== 'healthy') return
    this.count()
    this.slots[slot] = null
    this.tell({ tag: 'exited', slot, restarting: false })
  }
}
