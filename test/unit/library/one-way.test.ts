/** A program that updates itself does not go back to a version that cannot read its data. */
import test from 'brittle'
import { dataFormatExtension } from '../../../lib/core/records/authority/data-format.ts'
import type { StateRules } from '../../../lib/core/records/ota-json/types.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { Hub } from '../../support/histories/updaters/hub.ts'
import { Installation } from '../../support/histories/updaters/installation.ts'

/** The version that starts after the second release was installed and then aborted. */
async function versionAfterAbort(oneWay: boolean): Promise<string | undefined> {
  const hub = new Hub(true)
  await hub.boot()
  const policy = compilePlan('auto', { nodes: 1, isIntermittent: true })
  await hub.release('good', policy)
  const installation = new Installation(hub, 1, 0, false)
  await installation.run()
  const ext = dataFormatExtension({ class: 'external', schema: 2, oneWay } as StateRules)
  const second = await hub.release('good', policy, { ext })
  await hub.widen(second, 'all')
  for (let i = 0; i < 5 && installation.runs !== second; i++) await installation.run()
  if (installation.runs !== second) return 'never upgraded'
  await hub.abort(second)
  for (let i = 0; i < 3; i++) await installation.run()
  return installation.runs.label
}

test('an updater stays on an aborted release only if that has converted the data', async (t) => {
  t.is(await versionAfterAbort(false), '1.0.1')
  t.is(await versionAfterAbort(true), '1.0.2')
})
