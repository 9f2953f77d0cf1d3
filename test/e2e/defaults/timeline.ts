import type { NodeStatus } from '../../../lib/daemon/status/node-status.ts'

/** Prints each change of a node's state, with the time since the step began and in the old state. */
export class Timeline {
  readonly #log: (text: string) => void
  readonly #last = new Map<string, { readonly text: string; readonly sinceMs: number }>()
  #startMs = performance.now()

  constructor(log: (text: string) => void) {
    this.#log = log
  }

  /** The time since the step began. */
  get elapsedMs(): number {
    return performance.now() - this.#startMs
  }

  begin(step: string): void {
    this.#startMs = performance.now()
    this.note(`== ${step}`)
  }

  note(text: string): void {
    this.#log(`${formatMinutes(this.elapsedMs).padStart(5)}  ${text}`)
  }

  observe(name: string, status: NodeStatus | null): void {
    const text = status === null ? 'not answering' : describe(status)
    const last = this.#last.get(name)
    if (last?.text === text) return
    const nowMs = performance.now()
    this.#last.set(name, { text, sinceMs: nowMs })
    this.note(`${name} (+${formatMinutes(nowMs - (last?.sinceMs ?? nowMs))})  ${text}`)
  }
}

export function formatMinutes(ms: number): string {
  const seconds = Math.round(ms / 1_000)
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`
}

function describe({ running, state, rollout, analysis }: NodeStatus): string {
  const parts = [`runs ${running?.label ?? 'nothing'}`, state]
  if (rollout) parts.push(`rollout of ${rollout.label} ${rollout.phase}`)
  if (analysis) parts.push(`analysis ${analysis.state}`)
  return parts.join(', ')
}
