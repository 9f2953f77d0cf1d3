/**
 * The one rule for when a node may start another release. A ground is a named reason that allows it, such as
 * the node's turn in the rollout or a rollback. Other code proposes a release, orders the nodes and adds
 * conditions such as signatures, but only `findGround` can allow the switch.
 */
import { placesLeft, type Exposure } from './tally.ts'

/** The sentence for each ground. The names are stored in the journal and appear in JSON output. */
const groundTexts = {
  'first-install': 'this node had no app',
  turn: "the rollout reached this node's turn",
  'broken-first': 'a stopped release left this node broken, so it goes first',
  evidence: "the blocked rollout needs this node's result",
  'second-attempt': 'the release has already been tried here',
  follower: 'the rollout reached the followers',
  completed: 'the rollout has completed',
  command: 'the operator ran apply --now',
  repair: "the release may repair this node's failing group",
  rollback: 'it is the previous version',
  return: 'the previous version could not start',
  restore: 'it is the release in service, in place of a stopped one'
} as const

export type Ground = keyof typeof groundTexts

export const grounds = Object.keys(groundTexts) as readonly Ground[]

/** A newer version may have stored a ground that this one does not know, which is shown by name. */
export function describeGround(name: string): string {
  return Object.hasOwn(groundTexts, name) ? groundTexts[name as Ground] : name
}

/** A switch between the two versions that a node has on disk. */
export interface WayBack {
  /** `left` is the release that a rollback has left. */
  readonly to: 'previous' | 'left'
  /** It is below the signers' minimum version (a floor), or cannot read the data any more. */
  readonly isBarred: boolean
  /** It must not run at all, for example because an era forbids it. */
  readonly isForbidden?: boolean
  /** The installed version does not stay up. */
  readonly isAppDown?: boolean
}

/** The installation of a release of the node's channel. */
export interface Install {
  /** How the release relates to the running one. `first` means that none runs. */
  readonly to: 'first' | 'newer' | 'older'
  /** `completed` takes a proof, which `findProof` returns. `stopped` is halted or aborted. */
  readonly outcome: 'undecided' | 'completed' | 'stopped'
  /** The operator has given the release to `apply --now`. */
  readonly isCommanded: boolean
  /** Under `maxUnavailable`: the release may repair the node's group, or may have harmed it. */
  readonly group: 'needs-repair' | 'harmed' | null
  /** What the plan's order makes the node wait for, or null if its time has come. */
  readonly awaits: 'place' | 'solo-canary' | 'delay' | null
  /** `tried` and `broken` are members: one that has run or failed the release, one that needs a fix. */
  readonly node: 'member' | 'tried' | 'broken' | 'follower'
  /** Lazy, because it evaluates the reports, and most decisions end before that. */
  readonly rollout: () => RolloutStanding
  /**
   * The nodes that run the release without having passed it. No limit applies to a rollback, after `widen
   * --all`, to a member on a broken release, under an intermittent plan or in an open network.
   */
  readonly exposure: () => Exposure | null
  /** The member has enrolled, and has since had time to hear of others that did so too. */
  readonly hasClaimedPlace: () => boolean
}

/**
 * - `open`: a stage is open.
 * - `blocked`: reports have blocked it. With `needs-result`, this node's report may decide it.
 * - `idle`: it has not begun, or has stalled.
 * - `closed`: it is suspended, about to halt, or replaced by another.
 */
export type RolloutStanding = 'open' | 'blocked' | 'needs-result' | 'idle' | 'closed'

export type SwitchRefusal =
  | NonNullable<Install['awaits']>
  | 'group'
  | 'rollout'
  | 'exposure'
  | 'claim'
  | 'barred'

export type Ruling =
  | { readonly ground: Ground; readonly awaits: null }
  | { readonly ground: null; readonly awaits: SwitchRefusal }

const allow = (ground: Ground): Ruling => ({ ground, awaits: null })
const refuse = (awaits: SwitchRefusal): Ruling => ({ ground: null, awaits })

/** Returns the ground on which this node may make the switch now, or else what prevents it. */
export function findGround(next: WayBack | Install): Ruling {
  if ('isBarred' in next) {
    // A version below a floor is still better than no app.
    if (next.isForbidden || (next.isBarred && !next.isAppDown)) return refuse('barred')
    return allow(next.to === 'previous' ? 'rollback' : 'return')
  }
  const { to, outcome, isCommanded, group, awaits, node } = next
  if (outcome === 'stopped') return refuse('rollout')
  if (to === 'first') return allow('first-install')
  if (to === 'older') return outcome === 'completed' ? allow('restore') : refuse('rollout')
  if (outcome === 'completed' && !isCommanded)
    return awaits === null ? allow('completed') : refuse(awaits)
  if (isCommanded) {
    const isClosed = outcome !== 'completed' && next.rollout() === 'closed'
    return isClosed ? refuse('rollout') : allow('command')
  }

  // The release is unproven, and nobody has asked for it here.
  if (group === 'harmed') return refuse('group')
  if (group === null && awaits !== null) return refuse(awaits)
  const rollout = next.rollout()
  if (rollout === 'idle' || rollout === 'closed') return refuse('rollout')
  if (rollout === 'open' && group === 'needs-repair') return allow('repair')
  // Another attempt exposes no further node, and its result may lift a block.
  if (node === 'tried' && awaits === null) return allow('second-attempt')
  // Canaries that have not passed count however long they are silent, since the release may be the cause.
  const exposure = node === 'member' ? next.exposure() : null
  const places = exposure === null ? Infinity : placesLeft(exposure)
  if (places <= 0) return refuse('exposure')
  if (rollout === 'blocked' || (rollout === 'needs-result' && awaits !== null))
    return refuse('rollout')
  // For the last place, the node first announces itself, or two nodes could take it at the same moment.
  if (places === 1 && !next.hasClaimedPlace()) return refuse('claim')
  if (rollout === 'needs-result') return allow('evidence')
  if (node === 'follower') return allow('follower')
  return allow(node === 'broken' ? 'broken-first' : 'turn')
}
