import { equal, fromHex, fromText, toHex, toText, type Bytes } from '../base/bytes.ts'
import { attempt, isOtaError, OtaError, orNull } from '../base/errors.ts'
import type { Disk, Log } from '../base/ports.ts'
import { decodeStatement, encodeStatement, type Statement } from '../records/authority/statement.ts'
import type { Checkpoint } from '../trust/state/chain.ts'
import type { TrustState, RetainedStatement } from '../trust/state/trust-state.ts'
import type { ParsedStatement } from '../trust/state/known-statement.ts'
import { statementId } from '../trust/ids.ts'
import { readStatement } from '../trust/intake/read-statement.ts'
import { formatJoin, parseJoin, type Join } from '../trust/join-string.ts'
import { fromZ32, toZ32 } from '../trust/z32.ts'
import type { LoadCache } from './load-cache.ts'

/** A statement read from disk, and the subfolder it was in. */
export interface StatementFile {
  readonly statement: Statement
  readonly place: StatementFolder
}

export type StatementFolder = 'trusted' | 'pending'

/** The highest (epoch, seq) this node has seen in a channel. */
export interface ChannelHeight {
  readonly epoch: number
  readonly seq: number
}

/** Contents of the `seen` file: the last adopted trust and the height of each channel. */
export interface SeenFile {
  readonly join: Join | null
  readonly heights: ReadonlyMap<string, ChannelHeight>
}

/**
 * Durable storage for a node's statements. `trusted/<id>` and `pending/<id>` each hold one
 * statement with its signatures; `seen` holds high-water marks.
 */
export class StatementStore {
  readonly #disk: Disk
  readonly #log: Log
  readonly #folder: string
  readonly #network: Bytes

  constructor(disk: Disk, log: Log, folder: string, network: Bytes) {
    this.#disk = disk
    this.#log = log
    this.#folder = folder
    this.#network = network
  }

  /**
   * Reads all statements, keyed by hex id. Damaged files are moved aside, to be fetched from peers
   * again. Throws `BOOTSTRAP_MISMATCH` if the first trust is damaged or another network's.
   */
  async read(cache?: LoadCache): Promise<ReadonlyMap<string, StatementFile>> {
    const found = new Map<string, StatementFile>()
    for (const place of ['pending', 'trusted'] as const) {
      await this.#disk.makeFolder(`${this.#folder}/${place}`)
    }
    // Read `trusted` last: if a crash left two copies, that one has more signatures.
    for (const place of ['pending', 'trusted'] as const) {
      for (const name of await this.#disk.list(`${this.#folder}/${place}`)) {
        // Other files, such as temporary ones, are left alone.
        const id = orNull(() => fromZ32(name), 'USAGE')
        if (id === null) continue
        const statement = await this.#readOne(place, id, cache)
        if (statement === null) continue
        // Finish an interrupted move from `pending` to `trusted`.
        if (found.has(toHex(id))) await this.remove('pending', id)
        found.set(toHex(id), { statement, place })
      }
    }
    return found
  }

  async write(place: StatementFolder, entry: RetainedStatement): Promise<void> {
    const { statement, id } = entry.parsed.known
    await this.#disk.writeDurable(this.#path(place, id), encodeStatement(statement))
  }

  async remove(place: StatementFolder, id: Bytes): Promise<void> {
    await this.#disk.remove(this.#path(place, id))
  }

  /** Throws `BOOTSTRAP_MISMATCH` if the folder belongs to another network. */
  async readSeen(): Promise<SeenFile> {
    const bytes = await this.#disk.read(`${this.#folder}/seen`)
    if (bytes === null) return { join: null, heights: new Map() }
    const seen = parseSeen(toText(bytes))
    if (seen === null) {
      this.#log('authority.damaged', { file: `${this.#folder}/seen` })
      return { join: null, heights: new Map() }
    }
    if (seen.join !== null && !equal(seen.join.network, this.#network)) {
      throw this.mismatchError('seen', 'belongs to another network')
    }
    return seen
  }

  /**
   * Returns the adopted trust, and corrects its id if that is damaged. No peer could supply a trust
   * with such an id. A trust that is only lost stays adopted, so that no older one comes into force.
   */
  async repairSeen(
    { join, heights }: SeenFile,
    stored: ReadonlyMap<string, StatementFile>
  ): Promise<Checkpoint | null> {
    const named = join?.checkpoint ?? null
    if (named === null || stored.has(toHex(named.id))) return named
    const id = [...stored.keys()]
      .map((hex) => fromHex(hex))
      .find((one) => isDamagedCopy(named.id, one))
    if (id === undefined) return named
    this.#log('authority.damaged', { file: `${this.#folder}/seen` })
    const adopted = { ...named, id }
    // On a full disk, the next start corrects it again.
    await attempt(() => this.writeSeen({ network: this.#network, adopted }, heights))
    return adopted
  }

  async writeSeen(
    trustState: Pick<TrustState, 'network' | 'adopted'>,
    heights: SeenFile['heights']
  ): Promise<void> {
    const lines = [formatJoin(trustState.network, trustState.adopted)]
    for (const [channel, { epoch, seq }] of [...heights].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
      lines.push(`${channel} ${epoch} ${seq}`)
    }
    const bytes = fromText(`${lines.join('\n')}\n`)
    await this.#disk.writeDurable(`${this.#folder}/seen`, bytes)
  }

  /** Hex digests of past trust states, oldest first. Empty if the file is damaged. */
  async readDigests(): Promise<readonly string[]> {
    const bytes = await this.#disk.read(`${this.#folder}/digests`)
    if (bytes === null) return []
    const lines = toText(bytes).split('\n')
    const isValid = lines.pop() === '' && lines.every((line) => /^[0-9a-f]{64}$/.test(line))
    if (isValid) return lines
    this.#log('authority.damaged', { file: `${this.#folder}/digests` })
    return []
  }

  async writeDigests(digests: readonly string[]): Promise<void> {
    const bytes = fromText(digests.map((digest) => `${digest}\n`).join(''))
    await this.#disk.writeDurable(`${this.#folder}/digests`, bytes)
  }

  async #readOne(place: StatementFolder, id: Bytes, cache?: LoadCache): Promise<Statement | null> {
    const bytes = await this.#disk.read(this.#path(place, id))
    if (bytes === null) return null
    const decode = (): Statement => {
      const statement = decodeStatement(bytes)
      if (!equal(statementId(statement.canonical), id)) {
        throw new OtaError('NOT_CANONICAL', 'the statement id does not match the file name')
      }
      readStatement(this.#network, statement)
      return statement
    }
    try {
      return cache?.decode(id, bytes, decode) ?? decode()
    } catch (error) {
      if (!isOtaError(error)) throw error
      const file = `${place}/${toZ32(id)}`
      if (equal(id, this.#network)) throw this.mismatchError(file, 'is damaged', error)
      if (error.code === 'BOOTSTRAP_MISMATCH' || error.code === 'WRONG_NETWORK') {
        throw this.mismatchError(file, 'belongs to another network', error)
      }
      await this.#moveToDamaged(place, id, error)
      return null
    }
  }

  async #moveToDamaged(place: StatementFolder, id: Bytes, { code }: OtaError): Promise<void> {
    const from = this.#path(place, id)
    const to = `${this.#folder}/damaged/${toZ32(id)}`
    await this.#disk.makeFolder(`${this.#folder}/damaged`)
    await this.#disk.remove(to)
    await this.#disk.rename(from, to)
    this.#log('authority.damaged', { file: from, movedTo: to, code })
  }

  /** Builds the startup error for an unusable file. */
  mismatchError(file: string, reason: string, cause?: unknown): OtaError {
    return new OtaError('BOOTSTRAP_MISMATCH', `${this.#folder}/${file} ${reason}`, {
      hint: `move ${this.#folder} away and import a bundle, or correct the network id`,
      facts: { file: `${this.#folder}/${file}`, network: toHex(this.#network) },
      cause
    })
  }

  #path(place: StatementFolder, id: Bytes): string {
    return `${this.#folder}/${place}/${toZ32(id)}`
  }
}

/** A statement is stored in `trusted` once it has reached its quorum. */
export function folderFor({ settled }: Pick<RetainedStatement, 'settled'>): StatementFolder {
  return settled ? 'trusted' : 'pending'
}

/** Sorts trusts first, in ascending order, so that a crash leaves a usable chain. */
export function writeOrder(a: ParsedStatement, b: ParsedStatement): number {
  return versionOf(a) - versionOf(b)
}

function versionOf(parsed: ParsedStatement): number {
  return parsed.tag === 'trust' ? parsed.known.body.version : Number.MAX_SAFE_INTEGER
}

/** Nobody can find two statements whose hashes agree in three quarters of their bytes. */
function isDamagedCopy(copy: Bytes, id: Bytes): boolean {
  return 4 * id.filter((byte, index) => byte === copy[index]).length >= 3 * id.length
}

function parseSeen(text: string): SeenFile | null {
  const [first = '', ...rest] = text.split('\n')
  const heights = new Map<string, ChannelHeight>()
  for (const line of rest) {
    if (line === '') continue
    const [channel, epoch, seq, ...extra] = line.split(' ')
    const height = { epoch: Number(epoch), seq: Number(seq) }
    const isValid = Number.isSafeInteger(height.epoch) && Number.isSafeInteger(height.seq)
    if (channel === undefined || !isValid || extra.length > 0) return null
    heights.set(channel, height)
  }
  return orNull(() => ({ join: parseJoin(first), heights }), 'USAGE')
}
