import test from 'brittle'
import { checkZoneData } from '../../../../lib/daemon/doctor/machine-checks.ts'
import { disk, writeTree } from '../../../support/core/artifact/trees.ts'

test("doctor warns only of zone data that is older than the system's", async (t) => {
  for (const [files, states] of [
    [{ 'tzdata.zi': '# version 2026a\n' }, 'warn'],
    [{ '+VERSION': '2025c\n' }, 'warn'],
    [{ 'tzdata.zi': '# version 2025b-dirty\n' }, 'ok'],
    [{ 'tzdata.zi': '# version 2024c\n' }, 'ok'],
    [{ 'tzdata.zi': '# version unknown\n' }, ''],
    [{}, '']
  ] as const) {
    const findings = await checkZoneData(disk, await writeTree(await t.tmp(), files), '2025b')
    t.is(findings.map(({ state }) => state).join(), states)
  }
})
