import test from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { DAY } from '../../../../lib/core/base/units.ts'
import { encodeStatusReport } from '../../../../lib/core/records/status-report.ts'
import { unsupportedNodesWarning } from '../../../../lib/publisher/members/reported-version.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'

function node(name: string, version?: string, ageMs = 0) {
  const report = makeReport({ name, ...(version !== undefined && { version }) })
  return { key: new Uint8Array(32), report, ageMs }
}

test('a report ends with the version of its node', (t) => {
  t.ok(toHex(encodeStatusReport(makeReport({ version: '0.9.0' }))).endsWith('018305302e392e30'))
})

test('one warning names the nodes before 0.34.0, unless they are long gone', (t) => {
  const fine = [node('a', '0.34.0'), node('b', '0.35.0'), node('gone', '0.9.0', 2 * DAY)]
  t.is(unsupportedNodesWarning(fine), null)
  const old = [node('e\u001b', 'junk'), node('d'), node('c', '0.32.0')]
  const warning = unsupportedNodesWarning([...fine, ...old]) ?? ''
  t.ok(warning.includes('on 3 nodes: c, d'), warning)
  t.absent(warning.includes('\u001b'))
})
