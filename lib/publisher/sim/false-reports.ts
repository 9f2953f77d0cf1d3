import { PPM } from '../../core/base/units.ts'
import type { EvidenceDraft } from '../../core/records/evidence/types.ts'
import { randomFor, randomStreams } from './random.ts'

/** Makes a share of the nodes report falsely. */
export interface Misreporting {
  readonly sharePpm: number
  /**
   * The kind of misreporting:
   * - `failed`: canaries report a failure.
   * - `ok`: canaries hide a failure.
   * - `controls`: controls report a failure.
   * - `silent`: nodes of both arms enrol but report no outcome.
   * - `lost`: canaries enrol but report no outcome.
   */
  readonly how: 'failed' | 'ok' | 'controls' | 'silent' | 'lost'
}

/** Alters the reports of dishonest nodes and passes all others through. */
export class ReportFalsifier {
  readonly #seed: number
  readonly #config: Misreporting | null
  /** Nodes stop after one false failure per stage, as a second would be equivocation. */
  readonly #reportedFailure = new Set<string>()

  constructor(seed: number, config: Misreporting | null) {
    this.#seed = seed
    this.#config = config
  }

  /** Returns the report to publish, or null if the node withholds it. */
  apply(node: number, draft: EvidenceDraft): EvidenceDraft | null {
    const config = this.#config
    const { body, stage } = draft
    if (config === null || body.tag !== 'outcome' || !this.#isDishonest(node, config)) return draft
    const { outcome } = body
    if (config.how === 'silent') return null
    if (config.how === 'lost') return outcome.arm === 'canary' ? null : draft
    if (config.how === 'ok') {
      if (outcome.arm === 'baseline' || outcome.result !== 'fail') return draft
      const healthy = { ...outcome, result: 'ok' as const, cause: 'none' as const, tries: 0 }
      return { ...draft, body: { tag: 'outcome', outcome: healthy } }
    }
    if (outcome.arm !== (config.how === 'failed' ? 'canary' : 'baseline')) return draft
    const key = `${node} ${stage}`
    if (this.#reportedFailure.has(key)) return null
    this.#reportedFailure.add(key)
    const failed = { ...outcome, result: 'fail' as const, cause: 'crash-loop' as const, tries: 1 }
    return { ...draft, body: { tag: 'outcome', outcome: failed } }
  }

  #isDishonest(node: number, { sharePpm }: Misreporting): boolean {
    return randomFor(this.#seed, node, randomStreams.liar, 0) * PPM < sharePpm
  }
}
