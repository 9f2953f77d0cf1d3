/** Keeps the workers of an exclusive app from starting beside those of a copy that the node does not run. */
import { findHolder, listenersAt, listensItself, ownProcesses } from '../port-owner.ts'
import type { ProbedPorts } from '../types.ts'

export const recheckMs = 1_000

export interface OtherCopyDeps {
  readonly pids: string
  /** The running main processes. On a read-only disk they have no PID files. */
  readonly appPids: () => readonly number[]
}

export class OtherCopy {
  readonly #deps: OtherCopyDeps
  /** By address, who has held it in place of the app. A copy that restarts frees its port for a while. */
  readonly #holders = new Map<string, 'instance' | 'unknown'>()
  #app = { pids: '', sinceMs: 0 }
  /** Only a finding is kept, so that no worker starts on an old answer. */
  #last: { readonly address: string; readonly atMs: number } | null = null

  constructor(deps: OtherCopyDeps) {
    this.#deps = deps
  }

  /** A probed address at which another copy may answer, or null. */
  find({ addresses, startTimeoutMs }: ProbedPorts): string | null {
    const atMs = performance.now()
    if (this.#last !== null && atMs - this.#last.atMs < recheckMs / 2) return this.#last.address
    const roots = this.#deps.appPids()
    const pids = roots.join()
    if (pids === '' || pids !== this.#app.pids) this.#app = { pids, sinceMs: atMs }
    const isLate = atMs - this.#app.sinceMs >= startTimeoutMs
    const address = addresses.find((one) => this.#isTaken(one, roots, isLate)) ?? null
    this.#last = address === null ? null : { address, atMs }
    return address
  }

  #isTaken(address: string, roots: readonly number[], isLate: boolean): boolean {
    const listeners = listenersAt(address)
    const own = ownProcesses(this.#deps.pids, roots)
    if (listeners.length > 0) {
      const holder = findHolder(listeners, own)
      if (holder === 'app' || holder === 'forwarder') this.#holders.delete(address)
      else if (this.#holders.get(address) !== 'instance') this.#holders.set(address, holder)
    }
    const holder = this.#holders.get(address)
    // Until the app listens, its program may not even run yet, and nothing can be forwarding to it.
    return holder === 'instance' || (holder === 'unknown' && !isLate && !listensItself(own))
  }
}
