/**
 * With the short `ota.json`, no operation loses a confirmed write or fails a request. `--seed` picks the
 * sample, and `TEST_SEEDS=all` runs every cell. `TEST_CELLS` lists kinds, operations or cells, as in `sqlite,worker/rollback`.
 */
import test from 'brittle'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { appKinds, type AppKind } from '../../../support/host/client-apps.ts'
import { operations, playCell } from '../../../support/host/client-matrix.ts'

const kinds: readonly (readonly [string, AppKind])[] = Object.entries(appKinds)
const chosen = process.env['TEST_CELLS']?.split(',')
const isExhaustive = process.env['TEST_SEEDS'] === 'all'

/** Fits into 90 seconds: all quick kinds but one, and one kind that mostly waits, with a short operation. */
function sample(): readonly string[] {
  const random = new SeededRandom(Number(process.env['TEST_SEED'] ?? 1))
  const pick = <T>(items: readonly T[]) => items[Math.floor(random.next() * items.length)]
  const waiting = kinds.filter(([, kind]) => kind.startMs ?? kind.downloadMs ?? kind.rateLimit)
  const quick = kinds.filter((entry) => !waiting.includes(entry))
  const leftOut = pick(quick)
  return [
    ...quick.flatMap((entry) =>
      entry === leftOut ? [] : `${entry[0]}/${pick(Object.keys(operations))}`
    ),
    `${pick(waiting)?.[0]}/${pick(['upgrade', 'restart', 'variables'])}`
  ]
}

const wanted = new Set(chosen ?? (isExhaustive ? Object.keys(appKinds) : sample()))

for (const [kindName, kind] of kinds) {
  for (const [name, operation] of Object.entries(operations)) {
    const cell = `${kindName}/${name}`
    if (wanted.isDisjointFrom(new Set([kindName, name, cell]))) continue
    test(`the clients notice nothing of ${cell}`, { timeout: 300_000 }, async (t) => {
      t.alike(await playCell(t, kind, operation), [])
    })
  }
}
