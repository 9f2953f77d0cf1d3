import {
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  writeFileSync
} from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { bestEffort } from '../../../lib/host/system/system-errors.ts'
import { binPath } from '../../support/paths.ts'
import { Shell } from '../install/shell.ts'
import type { Host } from '../network/namespaces.ts'

interface MachineOptions {
  readonly name: string
  readonly address: string
  readonly host: Host
  readonly folder: string
  readonly signal: AbortSignal
}

/** A network namespace with its own folder and clock, in which `shell` runs the two programs. */
export class Machine {
  readonly name: string
  readonly address: string
  readonly shell: Shell
  readonly #holder: number

  constructor({ name, address, host, folder, signal }: MachineOptions) {
    this.name = name
    this.address = address
    this.#holder = Number(host.pid)
    const bin = join(folder, 'bin')
    mkdirSync(bin, { recursive: true })
    const preload = new URL('./wrong-clock.js', import.meta.url)
    for (const program of ['ota-node', 'ota-publish'] as const) {
      const command = `exec nsenter -t ${host.pid} -n node '${binPath(program)}' "$@"`
      const script = `#!/bin/sh\nexport NODE_OPTIONS='--import=${preload.href}'\n${command}\n`
      writeFileSync(join(bin, program), script, { mode: 0o755 })
    }
    this.shell = new Shell({ folder, bin, signal })
    this.setClockOffset(0)
  }

  path(name: string): string {
    return join(this.shell.folder, name)
  }

  setClockOffset(offsetMs: number): void {
    writeFileSync(this.path('clock-offset.new'), String(offsetMs))
    renameSync(this.path('clock-offset.new'), this.path('clock-offset'))
  }

  /** Kills all processes at one instant. Unlike in a power cut, unsynced writes survive. */
  async kill(): Promise<void> {
    signalAll(await this.#freeze(), 'SIGKILL')
    while (this.#processes().length > 0) await sleep(20)
  }

  /** Runs `action` while no process can change a file, to take a snapshot. */
  async whileFrozen<T>(action: () => Promise<T>): Promise<T> {
    const frozen = await this.#freeze()
    try {
      return await action()
    } finally {
      signalAll(frozen, 'SIGCONT')
    }
  }

  async #freeze(): Promise<readonly number[]> {
    const frozen: number[] = []
    for (;;) {
      const running = this.#processes().filter((pid) => !frozen.includes(pid))
      if (running.length === 0) return frozen
      signalAll(running, 'SIGSTOP')
      frozen.push(...running)
      await sleep(50)
    }
  }

  /** The processes in the namespace, and their descendants, which a jail moves to another one. */
  #processes(): readonly number[] {
    const namespace = readlinkSync(`/proc/${this.#holder}/ns/net`)
    const found = new Set<number>()
    const pids = readdirSync('/proc').map(Number)
    for (const pid of pids
      .filter((id) => id > 0 && id !== this.#holder)
      .toSorted((a, b) => a - b)) {
      bestEffort(() => {
        const own = readlinkSync(`/proc/${pid}/ns/net`)
        const parent = /^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]
        if (own === namespace || found.has(Number(parent))) found.add(pid)
      })
    }
    return [...found]
  }
}

export function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) bestEffort(() => process.kill(pid, signal))
}
