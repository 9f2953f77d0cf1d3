/** Readers decode a stored release id later, so its format must reject what they cannot decode. */
import test from 'brittle'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { isOtaError, orNull } from '../../../lib/core/base/errors.ts'
import { MINUTE } from '../../../lib/core/base/units.ts'
import * as json from '../../../lib/core/records/json-format.ts'
import { ownUpgradeFormat } from '../../../lib/core/rollout/state/memory-format.ts'
import { fromZ32, toZ32 } from '../../../lib/core/trust/z32.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { MetricMonitor } from '../../../lib/library/subscribe/metrics/monitor.ts'
import { VersionStore } from '../../../lib/library/updater/version-store.ts'
import { canaryFormat } from '../../../lib/core/rollout/analysis/format.ts'
import { statusFormat } from '../../../lib/library/updater/shared-status.ts'
import { emptyState, stateFormat } from '../../../lib/library/updater/state.ts'
import { AnalysedNode, daemonFormat, newRelease, route } from '../../support/core/analysis.ts'
import { idOf } from '../../support/core/statements.ts'

/** Returns the error code of reading `value` with another id in it, or null if it is accepted. */
function written<T>(format: json.Format<T>, value: NoInfer<T>): (id: string) => string | null {
  const text = json.stringify(format, value)
  return (id) => {
    try {
      json.parse(format, text.replaceAll(`"${newRelease}"`, JSON.stringify(id)), 'the file')
      return null
    } catch (error) {
      return isOtaError(error) ? error.code : String(error)
    }
  }
}

const release = newRelease
const info = { channel: 'stable', epoch: 0, seq: 1, label: '1', notes: '', bytes: null }
const formats = {
  analysis: written(daemonFormat, new AnalysedNode().upgrade().canary),
  trial: written(ownUpgradeFormat, {
    release,
    resume: 0,
    startedMs: 0,
    state: 'running',
    cause: 'none',
    tries: 0
  }),
  'updater state': written(stateFormat, {
    ...emptyState('network'),
    failures: [{ id: 'first', release, cause: 'crash' }]
  }),
  'updater status': written(statusFormat, {
    status: 'available',
    reason: '',
    release: { ...info, id: release, kind: 'code' }
  })
}

function* withEachBitFlipped(id: string): Generator<string> {
  for (let bit = 0; bit < id.length * 8; bit++) {
    const bytes = Buffer.from(id)
    bytes[bit >> 3]! ^= 1 << (bit % 8)
    yield bytes.toString()
  }
}

for (const [name, errorWith] of Object.entries(formats)) {
  test(`the ${name} format accepts exactly the ids that can be decoded`, (t) => {
    const ids = [1, 2, 3, 4].map((seed) => toZ32(idOf(seed)))
    const wrong = [...ids, ...ids.flatMap((id) => [...withEachBitFlipped(id)])].filter(
      (id) => errorWith(id) !== (orNull(() => fromZ32(id)) === null ? 'JOURNAL_DAMAGED' : null)
    )
    t.alike(wrong, [])
  })
}

test('an updater with damaged ids uses its state copy and discards its analysis', async (t) => {
  const events: string[] = []
  const store = new VersionStore(realDisk(), (event) => events.push(event), await t.tmp(), 'n')
  await store.open()
  const failures = [{ id: 'first', release, cause: 'crash' } as const]
  const saved = await store.change((state) => ({ ...state, failures }))
  const node = new AnalysedNode().serve({ routes: { 'GET /': route(100) } }, 20 * MINUTE).upgrade()
  mkdirSync(store.path('network'))
  const format = canaryFormat({ attempt: 'attempt', id: 'startedMs' })
  await store.writeFile('network/analysis.json', format, node.canary)
  const { disk, log } = store
  const files = { disk, log, folder: store.path('network'), owner: 'updater' } as const
  t.ok((await MetricMonitor.open(files)).isObserving, 'the intact analysis continues')

  for (const path of [store.path('state.json'), store.path('network/analysis.json')]) {
    writeFileSync(path, readFileSync(path, 'utf8').replace(release, `${release.slice(0, -1)}b`))
  }
  t.alike(await store.locked(() => store.read()), saved)
  t.absent((await MetricMonitor.open(files)).isObserving)
  t.alike(events, ['updater.file-damaged', 'updater.file-damaged'])
})
