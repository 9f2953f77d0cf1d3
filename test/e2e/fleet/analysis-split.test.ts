import test from 'brittle'
import { startMeasuredNode } from '../../support/fleet/measured-node.ts'
import { isSettled } from '../../support/fleet/test-fleet.ts'

test('a good release gets all traffic after its split', { timeout: 400_000 }, async (t) => {
  // The split must begin within the standby period, and then extends it to the analysis's 15 s.
  const { member, answers, ...node } = await startMeasuredNode(t, { warm: 12 })
  await node.release({}, { split: 50, policy: 'require' })
  await node.waitFor('the commit', () => isSettled({ label: '2.0.0' })(member))
  t.is(await node.states(), 'measuring passed')
  t.is(member.status?.analysis?.method, 'split')
  const later = answers.slice(answers.indexOf('2.0.0'))
  t.ok(later.filter((label) => label === '1.0.0').length >= 10, 'both versions served for a while')
  t.alike([...new Set(answers.slice(-20))], ['2.0.0'])
  t.absent(answers.includes('lost'))
})
