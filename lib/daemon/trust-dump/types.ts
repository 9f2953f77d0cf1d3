/**
 * The JSON output of `ota-node trust` and `GET /trust`. Ids and keys are full z-base-32; times are
 * Unix milliseconds. Fields are never removed, and `schema` increases if one changes meaning.
 */
export interface TrustDump {
  readonly schema: 1
  /** `files`: read from the home because no daemon was running. */
  readonly source: 'daemon' | 'files'
  readonly network: { readonly id: string; readonly name: string | null }
  /** `network@version:trustId` of the current trust, or the network id if there is none yet. */
  readonly join: string
  /** From the configured join string. The node never uses an older trust. */
  readonly checkpoint: TrustRef | null
  /** The last trust this node adopted. Survives restarts and never decreases. */
  readonly adopted: TrustRef | null
  readonly trust: DumpedTrust | null
  /** The trust chain this node follows, oldest first. */
  readonly chain: readonly (TrustRef & TrustValidity)[]
  /** Conflicting valid trusts. Installs are blocked while there are any. */
  readonly fork: readonly TrustRef[]
  /** The authority digest. Nodes with equal digests have the same trust state. */
  readonly digest: string
  /** The latest date signed by a current quorum; a lower bound for the clock. */
  readonly signedDateMs: number
  /** The highest release number seen on each channel. Never decreases. */
  readonly heights: readonly {
    readonly channel: string
    readonly epoch: number
    readonly seq: number
  }[]
  /** Admitted releases by channel, newest first. */
  readonly channels: readonly {
    readonly channel: string
    readonly releases: readonly ReleaseState[]
  }[]
  readonly controls: readonly ControlState[]
  /** Active floors: no node may run a release older than `release`. */
  readonly floors: readonly { readonly by: string; readonly release: string }[]
  readonly eras: readonly EraState[]
  readonly revokes: readonly {
    readonly id: string
    readonly invite: string
    /** Empty: the whole invite. */
    readonly slots: readonly number[]
    /** For a merged revoke, the number of invites and slots that it lists. */
    readonly merged?: number
  }[]
  /** Statements that still lack signatures, draw values or trusts. */
  readonly pending: readonly (WaitingStatement & QuorumCount)[]
  /** Statements with a quorum that are relayed but not applied: proofs, or newer formats. */
  readonly kept: readonly WaitingStatement[]
  readonly feeds: readonly FeedState[]
  readonly freshness: FreshnessState
  /** A state announced by beacons that this node has never seen. */
  readonly claim: ClaimState | null
  readonly brakes: readonly BrakeState[]
  readonly attestations: readonly AttestationState[]
}

export interface TrustRef {
  readonly version: number
  readonly id: string
}

export interface TrustValidity {
  readonly epoch: number
  readonly issuedMs: number
  readonly expiresMs: number
}

export interface QuorumCount {
  readonly have: number
  readonly need: number
}

export interface DumpedTrust extends TrustRef, TrustValidity {
  readonly name: string
  readonly membership: string
  readonly access: string
  readonly protoLow: number
  readonly protoHigh: number
  readonly feeds: readonly string[]
  readonly roles: readonly {
    readonly role: string
    readonly threshold: number
    readonly members: readonly {
      readonly label: string
      readonly key: string
      readonly organisation: string | null
      /** A draw signer's commitment to its one-time values. */
      readonly draw: { readonly root: string; readonly first: number } | null
    }[]
  }[]
}

export interface ReleaseState extends QuorumCount {
  readonly release: string
  readonly label: string
  readonly kind: string
  readonly epoch: number
  readonly seq: number
  /** Labels of the signers that count under the current trust. */
  readonly signers: readonly string[]
  readonly trustVersion: number
  readonly resume: number
  /** Furthest stage a quorum widened to, or null. */
  readonly widenedTo: number | null
  readonly paused: readonly string[]
  readonly aborted: readonly string[]
  /** The floor that excludes this release, or null. */
  readonly below: string | null
  /** Other releases with the same number. None of them may start. */
  readonly equals: readonly string[]
  readonly artifacts: readonly {
    readonly component: string
    readonly platform: string
    readonly treeDigest: string
    readonly entries: number
    readonly bytes: number
  }[]
}

export interface ControlState {
  readonly id: string
  readonly action: string
  readonly release: string
  readonly resume: number
  readonly stage: number
  readonly trustVersion: number
  readonly issuedMs: number
  readonly reason: string
  /** Permanently lifted by a resume. */
  readonly lifted: boolean
  /** Still in effect, and so part of the authority digest. */
  readonly live: boolean
  readonly lifts: readonly string[]
}

export interface EraState {
  readonly id: string
  readonly name: string
  readonly action: string
  readonly bit: number
  readonly seq: number
  readonly source: string
  readonly at: number
}

export interface WaitingStatement {
  readonly id: string
  readonly type: string
  readonly code: string
  readonly reason: string
}

export interface FeedState {
  readonly key: string
  /** `unknown`: no daemon is running. `dead`: unavailable for days. */
  readonly state: 'unknown' | 'reading' | 'dead' | 'forked' | 'junk'
  readonly length: number
  readonly peers: number
}

export interface FreshnessState {
  /** `none`: the trust lists no beacon, so only its expiry applies. */
  readonly state: 'none' | 'fresh' | 'stale' | 'frozen'
  readonly ageMs: number | null
}

export interface ClaimState {
  readonly code: string
  readonly by: readonly string[]
  readonly majority: boolean
  readonly trustVersion: number
  readonly trustId: string
  readonly digest: string
}

export interface BrakeState {
  readonly id: string
  readonly release: string
  readonly label: string
  readonly receivedMs: number
  readonly untilMs: number
  readonly reason: string
  readonly note: string
  /** Whether enough keys have braked the release to stop its rollout. */
  readonly acts: boolean
}

export interface AttestationState extends QuorumCount {
  readonly release: string
  readonly platform: string
  readonly component: string
  readonly organisations: readonly string[]
  readonly builders: readonly string[]
  readonly conflicts: readonly {
    readonly id: string
    readonly label: string
    readonly organisation: string
    readonly treeDigest: string
  }[]
}
