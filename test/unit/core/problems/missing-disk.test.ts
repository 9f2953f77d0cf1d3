import test from 'brittle'
import { describeAlarm } from '../../../../lib/cli/node/views/alarms.ts'
import { describePart } from '../../../../lib/core/problems/machine-problems.ts'

test('the alarm and the problem of a missing disk name the folder', (t) => {
  t.ok(describeAlarm('DISK_MISSING').includes('persist/'))
  t.ok(describePart({ part: 'persist', number: 0, code: 'DISK_MISSING' }).includes('persist/'))
})
