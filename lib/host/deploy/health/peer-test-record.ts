/** What a node remembers of the failures of `verify.peer`, in `daemon/peer-test.json`. */
import { dirname, join } from 'node:path'
import { fromText, toText } from '../../../core/base/bytes.ts'
import { orNull } from '../../../core/base/errors.ts'
import { DAY } from '../../../core/base/units.ts'
import * as json from '../../../core/records/json-format.ts'
import type { HomeContext } from '../spec/installation.ts'

const command = json.oneOf('address', 'run')
const brokenFormat = json.struct({ release: json.string, command, cause: json.string })
const unreachedFormat = json.struct({
  /** The testers failed only after a long wait, as when a firewall drops their packets. */
  isSlow: json.boolean
})
const failureFormat = json.struct({
  release: json.string,
  command,
  atMs: json.number,
  message: json.string,
  output: json.string
})
const fileFormat = json.struct({
  v: json.oneOf(1),
  broken: json.nullable(brokenFormat),
  unreached: json.withDefault(json.nullable(unreachedFormat), null),
  failures: json.array(failureFormat)
})

/** Why members could not test this node while it ran `release`. `cause` has no output. */
export type BrokenPeerTest = json.Infer<typeof brokenFormat>
/** No tester passed against this node before its last upgrade. */
export type Unreached = json.Infer<typeof unreachedFormat>
type PeerCommandFailure = json.Infer<typeof failureFormat>

/** A test also fails against every canary that a firewall hides, which must not be shown for ever. */
const shownForMs = 3 * DAY

export class PeerTestRecord {
  readonly #context: HomeContext
  readonly #path: string
  #stored: json.Infer<typeof fileFormat> = { v: 1, broken: null, unreached: null, failures: [] }
  #saving: Promise<unknown> = Promise.resolve()

  constructor(context: HomeContext) {
    this.#context = context
    this.#path = join(context.home.path, 'daemon', 'peer-test.json')
  }

  get broken(): BrokenPeerTest | null {
    return this.#stored.broken
  }

  get unreached(): Unreached | null {
    return this.#stored.unreached
  }

  /** The last failure of each command, with its last lines. */
  get failures(): readonly PeerCommandFailure[] {
    const nowMs = this.#context.clock.wallMs()
    return this.#stored.failures.filter(({ atMs }) => nowMs - atMs < shownForMs)
  }

  /** A missing or damaged file counts as empty. */
  async load(): Promise<void> {
    const bytes = await orNull(() => this.#context.disk.read(this.#path))
    this.#stored = (bytes && json.parseOr(fileFormat, toText(bytes), () => null)) ?? this.#stored
  }

  async setBroken(broken: BrokenPeerTest | null): Promise<void> {
    if (broken !== null || this.broken !== null) await this.#save({ broken })
  }

  async setUnreached(unreached: Unreached | null): Promise<void> {
    if (unreached !== null || this.unreached !== null) await this.#save({ unreached })
  }

  async addFailure(failure: Omit<PeerCommandFailure, 'atMs'>): Promise<void> {
    const others = this.failures.filter((other) => other.command !== failure.command)
    await this.#save({ failures: [...others, { ...failure, atMs: this.#context.clock.wallMs() }] })
  }

  /** Diagnostics must not stop a node; on a full disk they stay in memory. */
  async #save(change: Partial<json.Infer<typeof fileFormat>>): Promise<void> {
    const { disk } = this.#context
    this.#stored = { ...this.#stored, ...change }
    const bytes = fromText(`${json.stringify(fileFormat, this.#stored)}\n`)
    const write = async (): Promise<void> => {
      await disk.makeFolder(dirname(this.#path), 0o700)
      await disk.writeDurable(this.#path, bytes)
    }
    await (this.#saving = this.#saving.then(async () => await orNull(write)))
  }
}
