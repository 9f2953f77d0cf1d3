import { inBackground } from '../../../core/base/resource.ts'
import { observedRelease, type Attempt } from '../../../core/rollout/analysis/driver.ts'
import {
  isVerificationDue,
  type VerifyPort,
  type VerifyResult
} from '../../../core/rollout/analysis/checks/verify.ts'

interface Run {
  readonly key: string
  readonly abort: AbortController
  result?: VerifyResult | null
}

/** Keeps the `verify` command running while an analysis asks for it, and no longer. */
export class VerifyRunner {
  readonly #port: VerifyPort | undefined
  readonly #onResult: () => void
  #run: Run | null = null

  constructor(port: VerifyPort | undefined, onResult: () => void) {
    this.#port = port
    this.#onResult = onResult
  }

  get isAvailable(): boolean {
    return this.#port !== undefined
  }

  /** Starts or ends a run as the attempt needs, and returns each result once. */
  follow(attempt: Attempt | null): VerifyResult | null {
    const isDue = attempt !== null && isVerificationDue(attempt.analysis)
    const key = isDue ? [attempt.release, attempt.id, attempt.analysis.state].join() : null
    const run = this.#run
    if (run?.key === key && run.result === undefined) return null
    run?.abort.abort()
    this.#run = null
    if (run?.key === key && run.result) return run.result
    if (attempt !== null && key !== null) this.#start(attempt, key)
    return null
  }

  /** A run without a result is repeated by the next `follow`. */
  #start(attempt: Attempt, key: string): void {
    const run: Run = { key, abort: new AbortController() }
    this.#run = run
    this.#port
      ?.run(attempt.release, observedRelease(attempt), run.abort.signal)
      .then((result) => {
        run.result = result
        if (result !== null && this.#run === run) this.#onResult()
      })
      .catch(inBackground)
  }
}
