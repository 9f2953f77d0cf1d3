import { fromText, toText } from '../../../core/base/bytes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import * as json from '../../../core/records/json-format.ts'
import { emptyCanary, type Canary } from '../../../core/rollout/analysis/driver.ts'
import { canaryFormat } from '../../../core/rollout/analysis/format.ts'
import type { NodePorts } from '../dependencies.ts'

/** An attempt is identified by the number of handovers to its release. */
const fileFormat = canaryFormat({ attempt: 'record', id: 'handovers' })

/** Keeps the baseline and the analysis across daemon restarts. Disk errors are only logged. */
export class AnalysisStore {
  canary: Canary = emptyCanary
  readonly #ports: NodePorts
  readonly #path: string
  #saved: Canary = emptyCanary
  #savedMs = -Infinity

  constructor(ports: NodePorts, path: string) {
    this.#ports = ports
    this.#path = path
  }

  async load(): Promise<void> {
    try {
      const bytes = await this.#ports.disk.read(this.#path)
      if (bytes === null) return
      this.#saved = json.parse(fileFormat, toText(bytes), 'the canary analysis')
      this.canary = this.#saved
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.#ports.log('analysis-unreadable', { path: this.#path, code: error.code })
    }
  }

  /** Writes any changes, unless the last write was less than `intervalMs` ago. */
  async save(intervalMs = 0): Promise<void> {
    const { clock, disk, log } = this.#ports
    const { canary } = this
    if (canary === this.#saved) return
    if (clock.steadyMs() < this.#savedMs + intervalMs) return
    this.#savedMs = clock.steadyMs()
    try {
      await disk.writeDurable(this.#path, fromText(json.stringify(fileFormat, canary)))
      this.#saved = canary
    } catch (error) {
      if (!isOtaError(error)) throw error
      log('analysis-not-saved', { path: this.#path, code: error.code })
    }
  }
}
