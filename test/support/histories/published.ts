/** A release, and what has really happened to it. */
import type { Build } from './app.ts'
import type { Server } from './server.ts'

export class Published {
  readonly name: string
  readonly seq: number
  readonly build: Build
  readonly isStaged: boolean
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
  isMasked = false
  /** A server's full disk has kept it from being tried. */
  wasBlocked = false
  /** The liar of an open network has reported against it, or in its favour. */
  forged: 'failure' | 'success' | null = null
  /** When a machine last heard the liar vouch for it, and no server that could contradict that. */
  unopposedMs = -Infinity
  /** That was only minutes ago, or a server completed the rollout in that time. */
  isVouchedFor = false
  /** When the signers last accepted its failures. */
  widenedMs = -Infinity
  /** The longest time for which a server has served it. */
  servedMs = 0
  /** The servers that became unreachable while they ran it. */
  readonly lost = new Set<Server>()
  /** When it first exited or failed requests on each server, whatever the cause. */
  readonly failedOn = new Map<Server, number>()

  constructor(fields: Pick<Published, 'name' | 'seq' | 'build' | 'isStaged' | 'publishedMs'>) {
    this.name = fields.name
    this.seq = fields.seq
    this.build = fields.build
    this.isStaged = fields.isStaged
    this.publishedMs = fields.publishedMs
  }

  get tree(): string {
    return Buffer.from(this.build.artifact.tree.key).toString('hex')
  }

  /** Whether a server can find nothing wrong with it. */
  get looksGood(): boolean {
    return !['crash', 'errors'].includes(this.build.quality) || this.isMasked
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
    return isClean && !this.isStopped && !this.isStalled && !this.isDisputed
  }

  /** The name of a fact about it. A resume ends all that were known before. */
  fact(what: 'stopped' | 'paused' | 'in service'): string {
    return `${what} ${this.name} ${this.resumes}`
  }
}
