import type { Event } from '../../cutover/events.ts'
import type { Reason } from '../../cutover/failure-reasons.ts'
import type { FailureRecorder } from '../diagnostics/failure-store.ts'
import type { Home } from '../home/home.ts'
import type { Jail, JailLookup } from '../../host/sandbox/jail/jail.ts'
import type { Freezer } from '../snapshot/take-snapshot.ts'
import type { Migrator } from '../state/migrator.ts'

export interface RehearsalOptions {
  readonly home: Home
  readonly failures?: FailureRecorder
  /** Migrates and checks a copy of the state. */
  readonly state: Pick<Migrator, 'rehearse'>
  /** Hashes an installed tree again. Returns the failure reason, or null. */
  readonly verify: (release: string) => Promise<Reason | null>
  /** The running app, for a copy of its state; null: it does not run. */
  readonly app: () => Freezer | null
  /** Receives `shadow-ready`. */
  readonly onEvent: (event: Event) => void
  readonly jail: () => Promise<JailLookup>
  /** The available egress monitoring mode, if any. */
  readonly watches: (jail: Jail) => Promise<'full' | 'count' | null>
  /** Time allowed beyond the shadow's own timeouts; two minutes by default. */
  readonly slackMs?: number
  /** Size limit for a full copy of the state. */
  readonly copyMax?: number
}
