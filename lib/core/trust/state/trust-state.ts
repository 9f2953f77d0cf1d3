/**
 * The trust state: all signed statements a node holds, and which of them are in force.
 *
 * The design follows The Update Framework (TUF). A statement of the type "trust" lists the keys and
 * the threshold of each role, and each trust is signed by the root keys of the trust before it. The
 * newest trust of that chain decides whether any other statement has enough signatures. Where a
 * statement came from never matters.
 *
 * The state is derived from the set of statements, so nodes with the same statements agree. Start
 * at `../intake/admit.ts` for how a statement gets in, and `evaluate-statement.ts` for the rules.
 */
import type { Bytes } from '../../base/bytes.ts'
import type { Checkpoint } from './chain.ts'
import type {
  KnownControl,
  KnownEra,
  KnownRelease,
  KnownRevoke,
  KnownTrust
} from './known-statement.ts'
import type { StatementItem, StatementStatus } from './statement-status.ts'

/** A statement this node holds, with its current status. */
export interface RetainedStatement extends StatementItem {
  readonly status: StatementStatus
}

/** The persisted inputs from which a trust state is derived. */
export interface TrustStateInput {
  readonly network: Bytes
  /** The minimum trust, from the join string. */
  readonly checkpoint: Checkpoint | null
  /** The newest trust this node has adopted, across restarts. Never decreases. */
  readonly adopted: Checkpoint | null
  /** Keyed by hex id. */
  readonly items: ReadonlyMap<string, StatementItem>
}

/**
 * An immutable snapshot. It is independent of arrival order, except for which side of a trust fork
 * was adopted first.
 */
export interface TrustState {
  readonly network: Bytes
  readonly checkpoint: Checkpoint | null
  readonly adopted: Checkpoint | null
  /** The current trust, or null if it has not arrived. */
  readonly trust: KnownTrust | null
  /** This node's branch of the chain, ascending: the trusts a statement may reference. */
  readonly trusts: readonly KnownTrust[]
  /** Valid trusts that conflict. While there are any, nothing may be installed. */
  readonly fork: readonly KnownTrust[]
  /** Admitted releases by channel, newest first. Two may share a number. */
  readonly releases: readonly KnownRelease[]
  readonly controls: readonly KnownControl[]
  readonly eras: readonly KnownEra[]
  readonly revokes: readonly KnownRevoke[]
  /** Hex ids lifted by a resume. Lifting is permanent. */
  readonly lifted: ReadonlySet<string>
  /** All statements by hex id, including those pending or kept as proof. */
  readonly held: ReadonlyMap<string, RetainedStatement>
}
