import type { Clock } from '../../../../lib/core/base/ports.ts'
import type { RecoveryInput } from '../../../../lib/core/cutover/recover.ts'
import { RunRecorder, type RunRecord } from '../../../../lib/core/cutover/run-record.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'

/** A machine's run record in memory, which outlives its daemons. */
export class RunKeeper {
  #record: RunRecord | null = null
  #recorder: RunRecorder | null = null
  #boots = 0

  /** Begins a daemon's record, and returns what that daemon finds. Unless `alive`, the machine has booted. */
  open(clock: Clock, alive: boolean): RecoveryInput['lastRun'] {
    const record = this.#record
    if (!alive) this.#boots++
    const recorder: RunRecorder = new RunRecorder({
      clock,
      boot: String(this.#boots),
      continues: alive ? record : null,
      write: (next) => {
        if (this.#recorder === recorder) this.#record = next
      }
    })
    this.#recorder = recorder
    return record === null ? undefined : { record, isSameBoot: alive }
  }

  follow(state: CutoverState): void {
    this.#recorder?.follow(state)
  }

  /** The daemon ends, in good order or without another write. */
  stop(isOrderly: boolean): void {
    if (isOrderly) this.#recorder?.close()
    this.#recorder = null
  }
}
