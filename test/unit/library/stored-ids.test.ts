/** Readers decode a stored release id later, so its format must reject what they cannot decode. */
import test from 'brittle'
import { orNull } from '../../../lib/core/base/errors.ts'
import * as json from '../../../lib/core/records/json-format.ts'
import { treatmentFormat } from '../../../lib/core/rollout/decide/memory-format.ts'
import { fromZ32, toZ32 } from '../../../lib/core/trust/z32.ts'
import { statusFormat } from '../../../lib/library/updater/shared-status.ts'
import { emptyState, stateFormat } from '../../../lib/library/updater/state.ts'
import { AnalysedNode, daemonFormat, newRelease } from '../../support/core/analysis.ts'
import { idOf } from '../../support/core/statements.ts'

const accepts = <T>(format: json.Format<T>, text: string) => {
  return (id: string): boolean =>
    json.parseOr(format, text.replaceAll(`"${newRelease}"`, JSON.stringify(id)), () => null) !==
    null
}
const written = <T>(format: json.Format<T>, value: NoInfer<T>) =>
  accepts(format, json.stringify(format, value))

const release = newRelease
const info = { channel: 'stable', epoch: 0, seq: 1, label: '1', notes: '', bytes: null }
const formats = {
  analysis: written(daemonFormat, new AnalysedNode().upgrade().canary),
  trial: written(treatmentFormat, {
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

for (const [name, isAccepted] of Object.entries(formats)) {
  test(`the ${name} format accepts exactly the ids that can be decoded`, (t) => {
    const ids = [1, 2, 3, 4].map((seed) => toZ32(idOf(seed)))
    const wrong = [...ids, ...ids.flatMap((id) => [...withEachBitFlipped(id)])].filter(
      (id) => isAccepted(id) !== (orNull(() => fromZ32(id)) !== null)
    )
    t.alike(wrong, [])
  })
}
