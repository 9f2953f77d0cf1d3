/** Signals a program that runs on a terminal of util-linux's `script`, in a session of its own. */
import type { ChildProcess } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { readChildren, runningSince } from './proc.ts'
import { signalGroup } from './signal-group.ts'

const pollMs = 20

export class ScriptTerminal {
  hasHungUp = false
  readonly #script: ChildProcess
  /** Known once `script` has been killed. */
  #program: { readonly pid: number; readonly start: string | null } | null = null

  constructor(script: ChildProcess) {
    this.#script = script
  }

  signal(name: NodeJS.Signals): void {
    const script = this.#script
    if (name === 'SIGHUP' || name === 'SIGKILL') {
      const isOpen = script.exitCode === null && script.signalCode === null
      const [pid] = isOpen && script.pid !== undefined ? readChildren(script.pid) : []
      if (pid !== undefined) this.#program = { pid, start: runningSince(pid) }
      // `script` blocks SIGHUP. Linux hangs its terminal up when it is gone.
      if (script.kill('SIGKILL') && name === 'SIGHUP') this.hasHungUp = true
    } else script.kill(name)
    const pid = this.#runningProgram()
    if (pid !== null && name !== 'SIGHUP') signalGroup(pid, name)
  }

  /** Waits for a program that has outlived `script`. */
  async untilUnused(): Promise<void> {
    while (this.#runningProgram() !== null) await sleep(pollMs)
  }

  #runningProgram(): number | null {
    const { pid = 0, start = null } = this.#program ?? {}
    return start !== null && runningSince(pid) === start ? pid : null
  }
}
