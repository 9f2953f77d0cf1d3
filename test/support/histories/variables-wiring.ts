/** Gives a simulated app its variables, through the real handover of settings. */
import { fromText, toText } from '../../../lib/core/base/bytes.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import type { Clock } from '../../../lib/core/base/ports.ts'
import type { Command } from '../../../lib/core/cutover/commands.ts'
import { awaitsNewSettings } from '../../../lib/core/cutover/edges/new-settings.ts'
import { isRestartOp } from '../../../lib/core/cutover/edges/operation.ts'
import type { CutoverState, SlotName } from '../../../lib/core/cutover/state.ts'
import type { JournalDraft } from '../../../lib/core/records/journal-line.ts'
import type { VariableChange } from '../../../lib/core/records/authority/variables.ts'
import type { Keyring } from '../../../lib/core/trust/private/keyring.ts'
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
import type { App } from './app.ts'
import type { Host } from './network.ts'

export type Env = Readonly<Record<string, string>>

/** The values stand unencrypted in `sealed`. */
export const keyring = {
  problemWith: () => null,
  valuesOf: (_: unknown, { edits, sealed }: VariableChange) =>
    edits.length === 0 ? [] : (JSON.parse(toText(sealed)) as string[])
} as unknown as Keyring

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

export class VariablesWiring {
  /** The server's own environment file. */
  own: Env = {}
  /** What the process in each slot was started with. */
  readonly envs = new Map<SlotName, Env>()
  onStart: (env: Env, slot: SlotName, clock: Clock) => void = noop
  readonly #app: App
  readonly #disk: Host['disk']
  #process: {
    settings: SettingsHandover
    clock: Clock
    enqueue(task: () => Promise<void>): void
  } | null = null
  #state: CutoverState | null = null

  constructor(app: App, { disk }: Host) {
    this.#app = app
    this.#disk = disk
  }

  /** That of the process that serves. */
  get env(): Env | null {
    const { routed, slots } = this.#app
    return routed !== null && slots[routed]?.status === 'healthy' ? this.envs.get(routed)! : null
  }

  /** What the daemon wires together for the variables. */
  async connect(clock: Clock, isAlive: () => boolean): Promise<VariablesPort> {
    const { home, recovered } = this.#app
    const disk = this.#disk
    for (const name of ['daemon', 'run', 'versions']) await disk.makeFolder(`${home.path}/${name}`)
    const store = await VariablesStore.open({ disk, log: noop, home: home.path, channel: 'stable' })
    const variables = new ChannelVariables(store.memory)
    this.#state = recovered.state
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
      isIntact: () => Promise.resolve(true),
      runners: { find: () => ({ program: {} }) } as unknown as SettingsHandoverDeps['runners'],
      files: {
        currentSpec,
        reapplyConfig: async (release) =>
          void (await writeRunSpec(disk, home.runSpec(release), await currentSpec(release)))
      },
      mustStopFirst: async () => false,
      emit: (event) => this.#app.tell(event)
    })
    this.#process = { settings, clock, enqueue }
    return {
      store,
      own: this.own,
      handover: () => handoverStateOf(settings.view),
      apply: (next) => {
        if (!variables.assign(next, state().pointer?.release ?? null)) return
        settings.onChanged()
        if (awaitsNewSettings(state())) this.#app.tell({ tag: 'reconfigured' })
      }
    }
  }

  onStep(lines: readonly JournalDraft[], state: CutoverState): void {
    this.#state = state
    this.#process!.settings.onStep(lines, state)
  }

  /** Calls `perform` once a process that is to start has its variables. */
  perform(command: Command, perform: () => void): boolean {
    if (['fetch', 'confirm', 'report', 'alarm'].includes(command.tag)) return false
    const process = this.#process!
    process.enqueue(async () => {
      if (command.tag === 'start') {
        const { op } = this.#state!
        if (op === null || !isRestartOp(op) || command.restart)
          await process.settings.reapply(command.release)
        const { env } = await readRunSpec(this.#disk, this.#app.home.runSpec(command.release))
        this.envs.set(command.slot, env)
        this.onStart(env, command.slot, process.clock)
      }
      perform()
    })
    return true
  }
}
