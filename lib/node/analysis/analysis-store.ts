import { fromText, toText } from '../../base/bytes.ts'
import { isOtaError } from '../../base/errors.ts'
import * as json from '../../records/json-format.ts'
import type { History } from '../../rollout/analysis/baseline.ts'
import { analysisFormat, historyFormat } from '../../rollout/analysis/format.ts'
import type { Analysis } from '../../rollout/analysis/state-machine.ts'
import type { NodePorts } from '../dependencies.ts'

/** The analysis of one upgrade. Releases are z32 ids. */
export interface AnalysisRecord {
  readonly release: string
  readonly previous: string
  /** The number of handovers to the release, which identifies the attempt. */
  readonly handovers: number
  readonly analysis: Analysis
}

interface StoredAnalysis {
  readonly history: History
  readonly record: AnalysisRecord | null
}

const recordFormat = json.object<AnalysisRecord>({
  release: ['release', json.string],
  previous: ['previous', json.string],
  handovers: ['handovers', json.count],
  analysis: ['analysis', analysisFormat]
})

const fileFormat = json.object<StoredAnalysis>(
  { history: ['history', historyFormat], record: ['record', json.nullable(recordFormat)] },
  { v: 1 }
)

/** Keeps the baseline and the analysis across daemon restarts. Disk errors are only logged. */
export class AnalysisStore {
  history: History = []
  record: AnalysisRecord | null = null
  readonly #ports: NodePorts
  readonly #path: string
  #saved: StoredAnalysis = { history: this.history, record: null }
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
      this.history = this.#saved.history
      this.record = this.#saved.record
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.#ports.log('analysis-unreadable', { path: this.#path, code: error.code })
    }
  }

  /** Writes any changes, unless the last write was less than `intervalMs` ago. */
  async save(intervalMs = 0): Promise<void> {
    const { clock, disk, log } = this.#ports
    const { history, record } = this
    if (history === this.#saved.history && record === this.#saved.record) return
    if (clock.steadyMs() < this.#savedMs + intervalMs) return
    this.#savedMs = clock.steadyMs()
    try {
      await disk.writeDurable(this.#path, fromText(json.stringify(fileFormat, { history, record })))
      this.#saved = { history, record }
    } catch (error) {
      if (!isOtaError(error)) throw error
      log('analysis-not-saved', { path: this.#path, code: error.code })
    }
  }
}
