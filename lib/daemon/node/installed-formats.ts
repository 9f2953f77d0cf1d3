/**
 * Knows the format of the app's data, and whether a one-way conversion prevents a rollback. A release
 * converts the data if its start rewrites them in a format that the previous release cannot read.
 */
import { fromText, toText } from '../../core/base/bytes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import type { Disk, Log } from '../../core/base/ports.ts'
import { isBefore } from '../../core/cutover/edges/operation.ts'
import type { Event } from '../../core/cutover/events.ts'
import type { CutoverState } from '../../core/cutover/state.ts'
import { versionHealth } from '../../core/cutover/version-health.ts'
import {
  dataFormatOf,
  preventsReturn,
  type DataFormat
} from '../../core/records/authority/data-format.ts'
import type { Pair } from '../../core/records/current-pointer.ts'
import type { NodeFacts } from '../../core/rollout/state/input.ts'
import { findStoredRelease } from '../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareToInstalled } from '../../core/trust/state/release-order.ts'
import { fromZ32, toZ32 } from '../../core/trust/z32.ts'
import type { NodeDeps } from './dependencies.ts'
import type { PersistedState } from './persisted-state.ts'

export type DataFacts = Pick<NodeFacts, 'schema' | 'isConverted' | 'convertedBy'>

type Services = Pick<NodeDeps, 'authority' | 'deployer' | 'readDataFormat'>

export class InstalledFormats {
  readonly #services: Services
  readonly #ports: { readonly disk: Disk; readonly log: Log }
  /** The content of `daemon/converted`: a release id, or nothing. Null until it has been read. */
  #recorded: string | null = null
  /** From the `ota.json` of the installed and the previous release; null if that is unreadable. */
  #read: ReadonlyMap<string, DataFormat | null> = new Map()

  constructor(services: Services, ports: { readonly disk: Disk; readonly log: Log }) {
    this.#services = services
    this.#ports = ports
  }

  /** Call it before each decision. */
  async update(state: CutoverState): Promise<void> {
    await this.#readFormats(state)
    try {
      await this.#recordConversion(state)
    } catch (error) {
      if (!isOtaError(error)) throw error
      this.#ports.log('conversion-not-recorded', { code: error.code, message: error.message })
    }
  }

  /** Keeps the last conversion in a file, for a node that loses both its pointer and its journal. */
  async #recordConversion(state: CutoverState): Promise<void> {
    const { disk } = this.#ports
    const path = `${this.#services.deployer.home.path}/daemon/converted`
    if (this.#recorded === null) {
      this.#recorded = ''
      this.#recorded = toText((await disk.read(path)) ?? fromText('')).trim()
    }
    const { pointer } = state
    if (pointer === null) return
    if (this.preventsRollback(state)) {
      if (this.#recorded === pointer.release) return
      this.#recorded = pointer.release
      await disk.writeDurable(path, fromText(`${pointer.release}\n`))
    } else if (this.#recorded !== '' && this.#isUndone(state, pointer)) {
      this.#recorded = ''
      await disk.remove(path)
    }
  }

  /** Whether a program with another schema serves, as after the data was restored. */
  #isUndone(state: CutoverState, pointer: Pair): boolean {
    const known = this.#recordedRelease()
    const isOther =
      known !== undefined && preventsReturn(dataFormatOf(known.body), this.#formatOf(pointer))
    return isOther && versionHealth(state).isServing
  }

  #recordedRelease(): KnownRelease | undefined {
    if (!this.#recorded) return undefined
    return this.#services.authority.trustState.releases.find(
      ({ id }) => toZ32(id) === this.#recorded
    )
  }

  /** Reads the formats from each `ota.json`, since the release statements of older publishers lack them. */
  async #readFormats({ pointer }: CutoverState): Promise<void> {
    const releases = [pointer, pointer?.prev].flatMap((pair) => pair?.release ?? [])
    if (releases.every((release) => this.#read.has(release))) return
    const read = new Map<string, DataFormat | null>()
    for (const release of releases)
      read.set(release, (await this.#services.readDataFormat?.(release)) ?? null)
    this.#read = read
  }

  /** Whether the installed release has converted the data that the previous one had. */
  preventsRollback({ pointer }: CutoverState): boolean {
    return !!pointer?.prev && preventsReturn(this.#formatOf(pointer), this.#formatOf(pointer.prev))
  }

  /** Tells the cutover that the release which it installs, or has installed, converts the data. */
  conversionEvents({ op, pointer, conversion, fault }: CutoverState): readonly Event[] {
    const isSwitching = op !== null && op.from !== null && !isBefore(op.state, 'cutover')
    const [later, earlier] = isSwitching
      ? [{ release: op.release, gen: op.gen ?? '' }, op.from]
      : [pointer, pointer?.prev]
    if (!later || !earlier || later.release === conversion || fault !== null) return []
    const converts = preventsReturn(this.#formatOf(later), this.#formatOf(earlier))
    return converts ? [{ tag: 'conversion', release: later.release }] : []
  }

  facts(state: CutoverState, persisted: PersistedState): DataFacts {
    if (state.pointer === null) {
      const convertedBy = this.#recordedRelease()
      return { schema: null, ...(convertedBy && { convertedBy }) }
    }
    const format = this.#formatOf(state.pointer)
    const facts = { schema: format.schema, isConverted: this.preventsRollback(state) }
    // An earlier program that serves has shown that it can still read the data.
    if (versionHealth(state).isServing) return facts
    const installed = this.#find(state.pointer.release)
    const convertedBy = Object.keys(persisted.attempts)
      .flatMap((release) => this.#find(release) ?? [])
      .filter(({ body }) => installed !== null && compareToInstalled(body, installed.body) > 0)
      .findLast(({ body }) => preventsReturn(dataFormatOf(body), format))
    return { ...facts, ...(convertedBy && { convertedBy }) }
  }

  /** If neither `ota.json` nor the statement is known, the data folder's name (`gen`) gives the schema. */
  #formatOf({ release, gen }: Pair): DataFormat {
    const known = this.#find(release)
    const format = this.#read.get(release) ?? (known && dataFormatOf(known.body))
    return format ?? { schema: Number(gen.split('-')[0]), isOneWay: false }
  }

  #find(release: string): KnownRelease | null {
    return findStoredRelease(this.#services.authority.trustState, fromZ32(release))
  }
}
