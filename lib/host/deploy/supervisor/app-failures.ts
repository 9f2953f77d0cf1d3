import { sentences } from '../../../core/records/released-sentences.ts'
import type { LocalApp } from '../spec/runspec.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import type { SlotName } from '../../../core/cutover/state.ts'
import { LauncherRefusal, type LauncherClient } from '../../launcher/client.ts'
import type { HealthChange } from '../health/health-monitor.ts'
import type { AppProcess } from './app-process.ts'
import type { LauncherEvent } from '../../launcher/types.ts'
import type { FailureInput, FailureRecorder } from '../diagnostics/failure-store.ts'
import { fixedPortNote, listenersOf, listenNote } from '../diagnostics/listen-note.ts'
import { readLogEnd } from '../diagnostics/log-tail.ts'
import type { Site } from '../spec/installation.ts'

interface AppFailureDeps extends Site {
  readonly client: Pick<LauncherClient, 'view'>
  readonly failures?: FailureRecorder
  readonly local?: () => LocalApp
}

/** Where a running process is probed. */
interface ProbedProcess {
  readonly pid: number | null
  readonly addresses: Readonly<Record<string, string>>
  /** A container with a network of its own uses fixed ports. */
  readonly hasOwnNetwork: boolean
}

/** Records why a live app process failed, with its last output. */
export class AppFailures {
  readonly #deps: AppFailureDeps
  /** The ports that the launcher has chosen for the latest process of each slot. */
  readonly #assigned: Record<SlotName, readonly number[]> = { a: [], b: [] }

  constructor(deps: AppFailureDeps) {
    this.#deps = deps
  }

  onLauncherEvent(event: LauncherEvent, running: AppProcess | null): void {
    if (running === null) return
    const { release, argv } = running.spec
    if (event.what === 'started') {
      this.#assigned[event.slot] = event.host === undefined ? Object.values(event.ports) : []
    } else if (event.what === 'spawn-failed') {
      const { errno } = event
      this.onStartError(release, { errno, message: `cannot start "${argv[0]}"` })
    } else if (event.what === 'watchdog') {
      this.#record(event.slot, { release, message: 'missed its watchdog deadline' })
    } else if (event.what === 'exited') {
      const { code: exitCode, signal, oom, output } = event
      const how = signal === null ? `exited with code ${exitCode}` : `was killed by ${signal}`
      const isEarly = exitCode === 0 && isProbedByTime(running) && !running.isHealthy()
      const note = isEarly ? ' before it had run for as long as health.probe.alive requires' : ''
      const message = oom || running.memoryMonitor?.isFull ? `${how} (out of memory)` : how + note
      const cause = running.wasHealthy
        ? null
        : fixedPortNote(output ?? '', this.#assigned[event.slot])
      this.#record(null, { release, message: withNote(message, cause), exitCode, signal, output })
    }
  }

  onStartError(release: string, error: Pick<FailureInput, 'kind' | 'message' | 'errno'>): void {
    const { kind, message, errno } = error
    this.#deps.failures?.record({ source: 'app', release, kind, message, errno })
  }

  /** Call before acting on the change: the launcher discards the output of a stopped process. */
  onProbe(
    slot: SlotName,
    change: HealthChange,
    { spec, report, prober }: AppProcess,
    probed: ProbedProcess
  ): void {
    if (change === 'healthy') return
    const isLocal = (this.#deps.local?.().startTimeoutMs ?? null) !== null
    const source = isLocal ? " (this node's [app] startTimeout, in place of the release's)" : ''
    const message =
      change === 'unhealthy'
        ? `unhealthy for ${spec.badForMs} ms`
        : withNote(
            `${sentences.startTimeout} ${spec.startTimeoutMs} ms of its start${source}`,
            wrongAddress(spec, probed)
          )
    const probe = report.bad === null ? prober?.failure : `the app reports: ${report.bad}`
    const kind = change === 'unhealthy' ? undefined : 'start-timeout'
    this.#record(slot, { release: spec.release, kind, message, probe })
  }

  /** `slot` is null after an exit: the event has all that the launcher knows. */
  #record(slot: SlotName | null, failure: Omit<FailureInput, 'source'>): void {
    const { failures } = this.#deps
    const withOutput = (output: string): FailureInput => ({ ...failure, source: 'app', output })
    if (failure.output === undefined) failures?.recordLater(this.#lastOutput(slot).then(withOutput))
    else failures?.record(withOutput(failure.output))
  }

  async #lastOutput(slot: SlotName | null): Promise<string> {
    const { disk, home, client } = this.#deps
    try {
      const output = slot === null ? undefined : (await client.view()).slots[slot]?.output
      if (output !== undefined) return output
      // An older launcher has only the log that both versions share.
      return await readLogEnd({ disk, home })
    } catch (error) {
      if (error instanceof LauncherRefusal || isOtaError(error)) return ''
      throw error
    }
  }
}

function withNote(message: string, note: string | null): string {
  return note === null ? message : `${message}; ${note}`
}

function wrongAddress(
  spec: AppProcess['spec'],
  { pid, addresses, hasOwnNetwork }: ProbedProcess
): string | null {
  if (pid === null || spec.passes) return null
  const isAssigned = spec.proxy && !hasOwnNetwork
  const expected = spec.listen.map(({ name, address }) => ({
    name,
    address: addresses[name] ?? address,
    isAssigned
  }))
  return listenNote(listenersOf(pid), expected)
}

function isProbedByTime({ spec }: AppProcess): boolean {
  return spec.probes.some(({ tag }) => tag === 'alive')
}
