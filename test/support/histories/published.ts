/** A release, and what has really happened to it. */
import { SECOND } from '../../../lib/core/base/units.ts'
import type { Build } from './app.ts'
import type { Host } from './network.ts'

export const mainChannel = 'stable'

/** A daily window in UTC. */
export interface DailyWindow {
  readonly startMinute: number
  readonly minutes: number
}

/** What a release's plan asks of each node. */
interface Terms {
  /** Each operator must `apply` it. */
  readonly asks?: boolean
  /** The value of the label that it selects. */
  readonly site?: string
  readonly window?: DailyWindow
}

export class Published {
  readonly name: string
  readonly seq: number
  readonly build: Build
  readonly isStaged: boolean
  readonly signedMs: number
  channel = mainChannel
  label = ''
  plannedNodes = 1
  terms: Terms = {}
  isUrgent = false
  hasCommand = false
  /** An era is in force that it does not support. */
  lacksEra = false
  fixes: Published | null = null
  /** It passes on its first server in no less time. */
  provenMs = 90 * SECOND
  /** The builders that have reproduced it. */
  readonly attesters = new Set<number>()
  /** The approvals that it lacks. No node can have them. */
  readonly awaits = new Set<string>()
  /** The facts that keep each node from starting it, once that node knows them. */
  readonly blocks = new Set<string>()
  /** Until when an approval, a block or a term of its plan may have kept it from some node. */
  withheldMs = -Infinity
  /** A member's operator may have kept it from being tried. */
  wasRefused = false
  /** Its plan or its signers keep it from some nodes for good. */
  isRestricted = false
  /** The stage that the signers have opened by hand. */
  widenedTo = 0
  /** When it was published, or last resumed. */
  publishedMs: number
  /** It returns to the build of an earlier release. */
  isRollback = false
  /** Its signers have let it reach every server without proof. */
  isImmediate = false
  /** It takes other members of a cluster down, which blocks its rollout. */
  isHarmful = false
  /** Another release has the same number. */
  isDisputed = false
  isAborted = false
  isPaused = false
  resumes = 0
  /** Some node has declared it halted, since the last resume. */
  isHalted = false
  /** `--wait` has reported it stalled. */
  isStalled = false
  /** A server has started it without a good release to compare its errors with. */
  lacksBaseline = false
  /** A server's full disk has kept it from being tried. */
  wasBlocked = false
  /** The liar of an open network has reported against it, or in its favour. */
  forged: 'failure' | 'success' | null = null
  /** When a machine last heard the liar vouch for it, and no server that could contradict that. */
  unopposedMs = -Infinity
  /** That was only minutes ago, or a server completed the rollout in that time. */
  isVouchedFor = false
  /** A member has signed a false completion, under the conditions in which a node may believe it. */
  isFalselyCompleted = false
  /** When the signers last accepted its failures. */
  widenedMs = -Infinity
  /** The longest time for which a server has served it. */
  servedMs = 0
  /** The servers that became unreachable while they ran it. */
  readonly lost = new Set<Host>()
  /** When it first exited or failed requests on each server, whatever the cause. */
  readonly failedOn = new Map<Host, number>()

  constructor(fields: Pick<Published, 'name' | 'seq' | 'build' | 'isStaged' | 'publishedMs'>) {
    this.name = fields.name
    this.seq = fields.seq
    this.build = fields.build
    this.isStaged = fields.isStaged
    this.publishedMs = this.signedMs = fields.publishedMs
  }

  get tree(): string {
    return Buffer.from(this.build.artifact.tree.key).toString('hex')
  }

  /** Whether a server can find nothing wrong with it. */
  get looksGood(): boolean {
    return !['crash', 'errors'].includes(this.build.quality) || this.lacksBaseline
  }

  /** Whether it may run on more than one server. */
  get isProven(): boolean {
    return (
      this.isImmediate || this.isVouchedFor || (this.looksGood && this.servedMs >= this.provenMs)
    )
  }

  /** Whether the signers, or an approval that they have asked for, may keep a node from it now. */
  isWithheld(nowMs: number): boolean {
    const isBarred = this.isPaused || this.isRestricted || this.awaits.size + this.blocks.size > 0
    return isBarred || nowMs <= this.withheldMs
  }

  get isStopped(): boolean {
    return this.isAborted || this.isHalted
  }

  /** Whether the fleet has a reason to halt it. */
  get mayHalt(): boolean {
    return this.failedOn.size > 0 || this.lost.size >= 2
  }

  /** Whether every server must come to run it. */
  get isDeliverable(): boolean {
    const isClean = this.build.quality === 'good' && this.failedOn.size === 0
    return isClean && !this.isStopped && !this.isStalled && !this.isDisputed && !this.isRestricted
  }

  /** The name of a fact about it. A resume ends all that were known before. */
  fact(what: 'stopped' | 'paused' | 'in service'): string {
    return `${what} ${this.name} ${this.resumes}`
  }
}
