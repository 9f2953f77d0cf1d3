/** Knows the format of the app's data, and whether a one-way conversion keeps the node from going back. */
import type { CutoverState } from '../../core/cutover/state.ts'
import { versionHealth } from '../../core/cutover/version-health.ts'
import {
  dataFormatOf,
  preventsReturn,
  type DataFormat
} from '../../core/records/authority/data-format.ts'
import type { Pair } from '../../core/records/current-pointer.ts'
import type { NodeFacts } from '../../core/rollout/state/input.ts'
import { findHeldRelease } from '../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareOrder } from '../../core/trust/state/release-order.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { NodeDeps } from './dependencies.ts'
import type { PersistedState } from './persisted-state.ts'

export type DataFacts = Pick<NodeFacts, 'schema' | 'isConverted' | 'convertedBy'>

export class InstalledFormats {
  readonly #services: Pick<NodeDeps, 'authority' | 'readDataFormat'>
  /** From the `ota.json` of the installed and the previous release; null if that is unreadable. */
  #read: ReadonlyMap<string, DataFormat | null> = new Map()

  constructor(services: Pick<NodeDeps, 'authority' | 'readDataFormat'>) {
    this.#services = services
  }

  /** Reads what the statements do not say, as those of older publishers. */
  async update({ pointer }: CutoverState): Promise<void> {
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

  facts(state: CutoverState, persisted: PersistedState): DataFacts {
    if (state.pointer === null) return { schema: null }
    const format = this.#formatOf(state.pointer)
    const facts = { schema: format.schema, isConverted: this.preventsRollback(state) }
    // An earlier program that serves has shown that it can still read the data.
    if (versionHealth(state).isServing) return facts
    const installed = this.#find(state.pointer.release)
    const convertedBy = Object.keys(persisted.attempts)
      .flatMap((release) => this.#find(release) ?? [])
      .filter(({ body }) => installed !== null && compareOrder(body, installed.body) > 0)
      .findLast(({ body }) => preventsReturn(dataFormatOf(body), format))
    return { ...facts, ...(convertedBy && { convertedBy }) }
  }

  /** Only a migration by Upswell begins a new generation, so its name is the last resort. */
  #formatOf({ release, gen }: Pair): DataFormat {
    const known = this.#find(release)
    const format = this.#read.get(release) ?? (known && dataFormatOf(known.body))
    return format ?? { schema: Number(gen.split('-')[0]), isOneWay: false }
  }

  #find(release: string): KnownRelease | null {
    return findHeldRelease(this.#services.authority.trustState, fromZ32(release))
  }
}
