/** The canary analyses that the gate benchmark compares. */
import type { PlannedStage } from '../../../lib/core/evidence/stage-plan.ts'
import { log2q, meanq, thresholdq, type Lg } from '../../../lib/core/evidence/fixed-point.ts'
import type { Policy } from '../../../lib/core/records/authority/policy.ts'
import {
  minEvidence,
  combine,
  crashWeight,
  isSafe,
  riskPpb
} from '../../../lib/core/rollout/gate/evaluate.ts'
import {
  absolute,
  liarBudget,
  relativeLgs,
  share,
  type Block
} from '../../../lib/core/rollout/gate/e-process.ts'
import type { CanaryAnalysis, ReportBatch } from './model.ts'

type Gate = Policy['gate']

/** Caches of frequently repeated logarithms. */
const blockLgs = new Map<string, readonly Lg[]>()
const logarithms = new Map<string, Lg>()
const safeSteps = new Map<string, boolean>()

function remembered<T>(cache: Map<string, T>, key: string, compute: () => T): T {
  const known = cache.get(key)
  if (known !== undefined) return known
  if (cache.size > 200_000) cache.clear()
  const value = compute()
  cache.set(key, value)
  return value
}

const threshold = (a: number, b: number): Lg =>
  remembered(logarithms, `threshold ${a} ${b}`, () => thresholdq(a, b))

/** Upswell's gate, evaluated incrementally one block at a time. */
export class Upswell implements CanaryAnalysis {
  readonly #gate: Gate
  readonly #nodes: number
  readonly #budgetOf: (x: number, n: number) => number
  #sums: readonly Lg[] = [0n, 0n, 0n, 0n, 0n, 0n, 0n]
  #smallest: Block | null = null
  #x = 0
  #n = 0
  #y = 0
  #nC = 0
  #isHeld = false
  #isAgain = false
  /** Distinct canaries; a repeated bake adds none. */
  #nodesSeen = 0

  constructor({ gate, plan }: Policy, budgetOf?: (x: number, n: number) => number) {
    this.#gate = gate
    this.#nodes = plan.nodes
    this.#budgetOf = budgetOf ?? ((x, n) => liarBudget(x, n, gate.liarBudgetPpm))
  }

  begin(_: PlannedStage, again: boolean): void {
    this.#isAgain = again
  }

  hear(block: ReportBatch): 'go' | 'hold' | 'halt' {
    if (!this.#isAgain) this.#nodesSeen += block.nT
    this.#x += block.x
    this.#n += block.nT
    this.#y += block.y
    this.#nC += block.nC
    if (block.x + block.y > 0) {
      const lgs = this.#lgsOf(block, 0)
      this.#sums = this.#sums.map((sum, i) => sum + (lgs[i] ?? 0n))
      const least = this.#smallest
      if (least === null || block.nT * least.nC < least.nT * block.nC) this.#smallest = block
    }
    const crashLg = this.crashLg()
    const lg = remembered(logarithms, `weighted ${crashLg}`, () =>
      combine([{ weight: crashWeight, lg: crashLg }])
    )
    const { alphaPpm, holdAt } = this.#gate
    if (lg >= threshold(1_000_000, alphaPpm)) return 'halt'
    const bound = this.#isHeld ? log2q(BigInt(holdAt), 3_000n) : threshold(holdAt, 1_000)
    this.#isHeld = lg >= bound
    return this.#isHeld ? 'hold' : 'go'
  }

  /** Bit-identical to evaluating all blocks at once. */
  crashLg(): Lg {
    const lies = this.#budgetOf(this.#x, this.#n)
    const least = this.#smallest
    let sums = this.#sums
    if (least !== null && lies > 0) {
      const plain = this.#lgsOf(least, 0)
      const cut = this.#lgsOf(least, lies)
      sums = sums.map((sum, i) => sum + (cut[i] ?? 0n) - (plain[i] ?? 0n))
    }
    const mean = remembered(logarithms, `mean ${sums.join()}`, () => meanq(sums))
    return minEvidence(mean, this.#absolute(this.#x - lies))
  }

  isSafe(stepPpm: number): boolean {
    if (stepPpm <= 0) return true
    const gate = this.#gate
    const input = {
      x: Math.min(this.#x, this.#nodesSeen),
      n: this.#nodesSeen,
      y: this.#y,
      // a small fleet has the same controls in every stage
      nC: Math.min(this.#nC, this.#nodes),
      stepPpm,
      riskPpb: riskPpb(gate.riskPerStagePpm, this.#nodes),
      epsilonPpm: gate.epsilonPpm,
      rho0: gate.rho0
    }
    return remembered(safeSteps, `${Object.values(input).join()} ${gate.betaPpm}`, () =>
      isSafe(input, threshold(1_000_000, gate.betaPpm))
    )
  }

  #lgsOf({ x, y, nT, nC }: Block, lies: number): readonly Lg[] {
    const { rho0 } = this.#gate
    return remembered(blockLgs, `${x} ${y} ${nT} ${nC} ${lies} ${rho0}`, () =>
      relativeLgs([{ x, y, nT, nC }], share(rho0, 1_000), lies)
    )
  }

  #absolute(x: number): Lg {
    const { epsilonPpm } = this.#gate
    return remembered(logarithms, `absolute ${x} ${this.#n} ${epsilonPpm}`, () =>
      absolute(x, this.#n, share(epsilonPpm, 1_000_000))
    )
  }
}

/** hawkBit-like: halts where a stage has failed by more than a fixed share of its group. */
export class FixedThreshold implements CanaryAnalysis {
  readonly #share: number
  #x = 0
  #size = 0
  readonly #nodes: number

  constructor(rate: number, nodes: number) {
    this.#share = rate
    this.#nodes = nodes
  }

  begin({ widthPpm, maxCanaries }: PlannedStage): void {
    this.#x = 0
    this.#size = Math.min(maxCanaries, Math.round((this.#nodes * widthPpm) / 1_000_000))
  }

  hear({ x }: ReportBatch): 'go' | 'halt' {
    this.#x += x
    return this.#size > 0 && this.#x >= this.#share * this.#size && this.#x > 0 ? 'halt' : 'go'
  }

  isSafe(): boolean {
    return true
  }
}

/** A pooled two-sample z-test, repeated after every batch at a nominal 1 %. */
export class RepeatedZ implements CanaryAnalysis {
  #x = 0
  #y = 0
  #nT = 0
  #nC = 0

  begin(): void {
    return
  }

  hear({ x, y, nT, nC }: ReportBatch): 'go' | 'halt' {
    this.#x += x
    this.#y += y
    this.#nT += nT
    this.#nC += nC
    return zScore(this.#x, this.#nT, this.#y, this.#nC) > 2.326 ? 'halt' : 'go'
  }

  isSafe(): boolean {
    return true
  }
}

/**
 * Kayenta-like: a Mann–Whitney test at 98 % at the end of each stage. On binary data with tie
 * correction it equals the two-proportion z-test.
 */
export class MannWhitney implements CanaryAnalysis {
  #seen: ReportBatch[] = []
  #left = 0

  begin(): void {
    this.#seen = []
    this.#left = 8
  }

  hear(batch: ReportBatch): 'go' | 'halt' {
    this.#seen.push(batch)
    this.#left--
    if (this.#left > 0) return 'go'
    const sum = (pick: (item: ReportBatch) => number) =>
      this.#seen.reduce((all, item) => all + pick(item), 0)
    const [x, y, nT, nC] = [sum((l) => l.x), sum((l) => l.y), sum((l) => l.nT), sum((l) => l.nC)]
    return uScore(x, nT, y, nC) > 2.326 ? 'halt' : 'go'
  }

  isSafe(): boolean {
    return true
  }
}

function zScore(x: number, nT: number, y: number, nC: number): number {
  if (nT === 0 || nC === 0) return 0
  const pooled = (x + y) / (nT + nC)
  const spread = Math.sqrt(pooled * (1 - pooled) * (1 / nT + 1 / nC))
  return spread === 0 ? 0 : (x / nT - y / nC) / spread
}

/** The statistic U with ties, a continuity correction and its normal approximation. */
function uScore(x: number, nT: number, y: number, nC: number): number {
  const n = nT + nC
  if (nT === 0 || nC === 0 || x + y === 0) return 0
  const u = x * (nC - y) + 0.5 * (x * y + (nT - x) * (nC - y))
  const [ones, zeros] = [x + y, n - x - y]
  const ties = (ones ** 3 - ones + zeros ** 3 - zeros) / (n * (n - 1))
  const spread = Math.sqrt(((nT * nC) / 12) * (n + 1 - ties))
  return spread === 0 ? 0 : (u - (nT * nC) / 2 - 0.5) / spread
}
