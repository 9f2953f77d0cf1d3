/** The types of `upswell/publish`. Ids are z-base-32 text. */
import type { BootstrapNodes, RuntimeAbortSignal } from '../../core/base/option-types.ts'

export interface PublisherOptions {
  /** A home prepared with `ota-publish init` or `join`. Default: that of `ota-publish`. */
  readonly home?: string
  /** Overrides the home's network settings. False stays offline. */
  readonly network?: NetworkOptions | false
  /** Opens a key to patch from private releases that another home published. */
  readonly decryptWith?: SignOptions
  readonly onEvent?: (event: PublishEvent) => void
  /** Cancels running operations and stops seeding. */
  readonly signal?: RuntimeAbortSignal
}

export interface NetworkOptions {
  /** `HOST:PORT#KEY` or `tcp://HOST:PORT#KEY` of peers that are always dialled. */
  readonly peers?: readonly string[]
  /** DHT nodes to replace the public ones, as `HOST:PORT` or objects. Empty or `'none'`: use only `peers`. */
  readonly bootstrap?: BootstrapNodes
  readonly host?: string
  readonly port?: number
  /** A TCP port on which `seed` also accepts peers. */
  readonly tcp?: number
}

export interface PublishEvent {
  readonly tag: 'progress' | 'note' | 'warning'
  readonly text: string
}

export interface PackOptions {
  /** Such as `linux-x64`, or `any`. Default: `any` for data, all of an image, else this machine's. */
  readonly platform?: string
  /** Patterns in addition to `.otaignore`. */
  readonly exclude?: readonly string[]
  /** Paths that may be published although they look like secrets, or true for all. */
  readonly allowSecrets?: boolean | readonly string[]
  /** The releases to patch from, or false for none. Default: the last three of each channel. */
  readonly patchFrom?: readonly string[] | false
  /** Default: `fast`. */
  readonly compression?: 'fast' | 'best'
}

/** The content of a pack, request or signature file, as `ota-publish` reads and writes it. */
export interface FileText {
  readonly text: string
}

export interface PackedTree extends FileText {
  readonly treeDigest: string
  readonly platform: string
  readonly files: number
  readonly bytes: number
  /** The download size of each patch, by the id of the release it starts from. */
  readonly patches: readonly { readonly from: string; readonly bytes: number }[]
  /** The further platforms of an image. `text` includes them. */
  readonly others?: readonly Omit<PackedTree, 'text' | 'others'>[]
}

/** See `ota-publish help propose`. Releases are named by label or id. */
export interface ProposeOptions {
  /** Default: `stable`. */
  readonly channel?: string
  /** Default: `stateful` if the state's schema changes, `params` if only those do, else `code`. */
  readonly kind?: 'params' | 'code' | 'stateful'
  /** A preset such as `fast`, or the path of a plan file. */
  readonly plan?: string
  readonly nodes?: number
  readonly label?: string
  /** The text itself, unlike `--notes`, which takes a file. */
  readonly notes?: string
  readonly supersedes?: string
  readonly fixes?: string
  readonly floor?: string
  /** Makes it a hotfix, as `--now` does. */
  readonly now?: boolean
  readonly draw?: readonly string[]
  /** Accepts another app than the channel's, and binaries for another platform. */
  readonly force?: boolean
}

export interface RollbackOptions extends Pick<
  ProposeOptions,
  'channel' | 'plan' | 'nodes' | 'label' | 'notes' | 'floor'
> {
  /** The release to return to. Default: the one that was in service before. */
  readonly to?: string
  /** Accepts a release that has failed, or that cannot take over the app's state. */
  readonly force?: boolean
}

export interface WidenOptions {
  /** The stage to open. A plan with stages needs this or `all`. */
  readonly to?: number
  /** Lets every node upgrade now. */
  readonly all?: boolean
  readonly reason?: string
}

export interface AbortOptions {
  /** The oldest release that nodes may run from now on. */
  readonly floor?: string
  readonly reason?: string
}

/** What `ota-publish status` shows. Its texts quote nodes, so escape them for a terminal. */
export interface FleetStatus {
  /** The current rollout of each channel. */
  readonly rollouts: readonly {
    readonly id: string
    readonly channel: string
    readonly label: string
    /** As in `status --json`, such as `filling`, `hold`, `halted` or `completed`. */
    readonly state: string
    readonly summary: string
    /** The channel's nodes, those that run the release, and those on which it has failed. */
    readonly nodes: number
    readonly running: number
    readonly failures: number
    /** The id of the release that new nodes install. */
    readonly inService: string | null
    /** Whether the rollout waits for the signers. */
    readonly needsPerson: boolean
    /** What it waits for; null once it has ended. */
    readonly outlook: string | null
  }[]
  /** Worst first. */
  readonly problems: readonly {
    readonly kind: string
    readonly severity: 'critical' | 'warning'
    /** The node's name, if it concerns a single one. */
    readonly node: string | null
    readonly text: string
  }[]
}

/** A statement that has no effect until it has been passed to `sign` and `commit`. */
export interface SigningRequest extends FileText {
  readonly id: string
}

export interface ReleaseRequest extends SigningRequest {
  readonly channel: string
  readonly seq: number
  readonly label: string
}

export interface SignOptions {
  /** A key's label. Required if the home has several eligible keys. */
  readonly key?: string
  readonly passphrase?: string | Uint8Array
  /** Returns a raw Ed25519 signature, for a key created with `keys new --sign-with`. */
  readonly signWith?: (message: Uint8Array) => Promise<Uint8Array>
}

export interface RequestSignature extends FileText {
  /** The label of the key. */
  readonly key: string
}

export interface CommitOptions {
  /** Waits until this many peers have a full copy. Default: 0. */
  readonly seeds?: number
  /** Limits that wait. Default: ten minutes. */
  readonly timeoutMs?: number
  /** Signs the release again if another job has used its number. Default: reject with `STALLED`. */
  readonly signAgain?: SignOptions
}

export interface Publication {
  /** That of the request, unless the files had to be published again. */
  readonly id: string
  /** Peers with a full copy; counted only with `seeds`. */
  readonly copies: number
}

export interface WaitOptions {
  /** Default: no limit. */
  readonly timeoutMs?: number
  /** As for `commit`. */
  readonly signAgain?: SignOptions
}

export interface FinishedRollout {
  /** `completed`, or `announced` for a release of level `notify`. */
  readonly result: string
  readonly summary: string
  /** The release that has the files. Another than the named one, if they were published again. */
  readonly id?: string
  /** The known nodes that do not serve the release. */
  readonly lacking?: readonly {
    readonly key: string
    readonly name: string
    readonly state: string
    /** The label of the release that it has. */
    readonly version: string | null
    readonly detail: string
  }[]
}

/** Methods reject with `OtaError`. They may be used while the home is seeding. */
export interface Publisher {
  /** Packs a folder, archive, executable or image, which must not change until it is committed. */
  pack(path: string, options?: PackOptions): Promise<PackedTree>
  /** Drafts a release from one pack per platform. */
  propose(packs: FileText | readonly FileText[], options?: ProposeOptions): Promise<ReleaseRequest>
  /** Signs offline and without a review. Pass only requests that you made or have checked. */
  sign(request: FileText, options: SignOptions): Promise<RequestSignature>
  /** Publishes a request. Rejects with `THRESHOLD_NOT_MET` unless it has its quorum. */
  commit(
    request: FileText,
    signatures: readonly FileText[],
    options?: CommitOptions
  ): Promise<Publication>
  /**
   * Waits for the rollout of a release, named by label or id, without seeding it. Rejects unless it
   * succeeds, with the code of `release --wait`, and `result` and `summary` among the error's facts.
   */
  wait(release: string, options?: WaitOptions): Promise<FinishedRollout>
  /** Asks the fleet. Rejects with `NO_PEERS` if no peer answers. */
  status(): Promise<FleetStatus>
  /** Drafts a statement that advances a rollout early, or finishes it. */
  widen(release: string, options?: WidenOptions): Promise<SigningRequest>
  /** Drafts a statement that ends a rollout, and rolls its nodes back. */
  abort(release: string, options?: AbortOptions): Promise<SigningRequest>
  /** Drafts a release with earlier files. Null if the channel has already gone back. */
  rollback(options?: RollbackOptions): Promise<ReleaseRequest | null>
  /** Serves the home's releases, and keeps the process alive, until it is closed. */
  seed(options?: SeedOptions): Promise<Seeder>
}

export interface SeedOptions {
  /** Labels or ids. Default: the last ten releases of each channel. */
  readonly releases?: readonly string[]
  /** A mirror folder to keep up to date. */
  readonly mirror?: string
  /** At least 16 KiB. Default: unlimited. */
  readonly uploadBytesPerSecond?: number
}

export interface Seeder {
  /** `HOST:PORT#KEY`. */
  readonly address: string
  /** `tcp://HOST:PORT#KEY`, or null without `network.tcp`. */
  readonly tcpAddress?: string | null
  /** The number of trees that it served at the start. */
  readonly trees: number
  /** The number of connected peers. */
  peers(): number
  /** The size of the fleet, estimated from the census. */
  nodes(): number
  close(): Promise<void>
}
