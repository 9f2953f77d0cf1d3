/** An updater's folder with two versions, as earlier updates would have left it. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as json from '../../../lib/core/records/json-format.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { emptyState, stateFormat, type UpdaterState } from '../../../lib/library/updater/state.ts'

const idOf = (byte: number): string => toZ32(new Uint8Array(32).fill(byte))

/** Options that reach no other machine, and no peer. */
export const offlineOptions = { network: idOf(9), bootstrap: [], host: '127.0.0.1', timeoutMs: 1 }

/** Version 1.0.0 has worked, and 2.0.0 is either confirmed too or waits for its first start. */
export function installVersions(folder: string, second: 'confirmed' | 'staged'): void {
  const [older, newer] = [1, 2].map((n) => {
    mkdirSync(join(folder, 'versions', idOf(n)), { recursive: true })
    writeFileSync(join(folder, 'versions', idOf(n), 'main.mjs'), 'export function start() {}')
    return { id: idOf(n), label: `${n}.0.0`, confirmedMs: 1, hasRun: true }
  })
  const versions =
    second === 'confirmed'
      ? { previous: older!, current: newer! }
      : { current: older!, staged: { ...newer!, confirmedMs: null, hasRun: undefined } }
  const state = { ...emptyState(offlineOptions.network), ...versions }
  writeFileSync(join(folder, 'state.json'), json.stringify(stateFormat, state))
}

export function storedState(folder: string): UpdaterState {
  return json.parse(stateFormat, readFileSync(join(folder, 'state.json'), 'utf8'), 'the state')
}
