import type { DrainTimeouts } from './drain-timeouts.ts'
import type { RouteMemory } from './measure/route-memory.ts'
import type { RelayTarget } from './relay-connection.ts'
import type { Confine } from './start-process.ts'
import type { LauncherEventDraft, SpawnOrder } from './types.ts'

/** What an `AppSlot` needs from the launcher. */
export interface SlotOptions {
  readonly name: 'a' | 'b'
  readonly pids: string
  readonly routes: RouteMemory
  readonly output: (bytes: Uint8Array) => void
  readonly emit: (emit: LauncherEventDraft) => void
  readonly incarnation: { readonly raise: () => number; readonly last: () => number }
  readonly socket: (name: string) => number | undefined
  /** Returns a function that confines a command, or an errno if the program is missing. */
  readonly confine: (order: SpawnOrder) => Promise<Confine | string>
  /** Drains the proxies; resolves with the number of requests cut off. */
  readonly drain: (target: RelayTarget, timeouts: DrainTimeouts) => Promise<number>
  /** Tells the hold proxy which of the slot's ports must get no connection. */
  readonly block?: (ports: readonly number[]) => void
  /** Kills processes that left the process group. */
  readonly sweep: () => Promise<void>
  /** Detects an OOM kill and its source. */
  readonly oom: (signal: string | null) => Promise<'own' | 'machine' | null>
  /** Called right after an unexpected exit; true if another slot took over. */
  readonly onExit: () => boolean
}
