import test from 'brittle'
import { describeAlarm } from '../../../../lib/cli/node/views/alarms.ts'
import { describePart } from '../../../../lib/core/problems/node.ts'

test('the alarm and the problem of a missing disk name the folder', (t) => {
  t.ok(describeAlarm('DISK_MISSING').includes('persist/'))
  t.ok(describePart({ part: 'persist', number: 0, code: 'DISK_MISSING' }).includes('persist/'))
})

test('so do those of a state folder that cannot be used', (t) => {
  t.ok(describeAlarm('STATE_UNUSABLE').includes('state/live'))
  t.ok(describePart({ part: 'state', number: 0, code: 'STATE_UNUSABLE' }).includes('state/live'))
})
