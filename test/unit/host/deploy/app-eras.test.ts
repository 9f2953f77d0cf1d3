// Eras as an app sees them: the initial list, later updates, and activation by an app counter.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { EraTracker, readEras } from '../../../../lib/library/app/era.ts'

const list =
  'active mesh-1\ndated mesh-2 height:180\ndated wire-3 time:9000000000000\nannounced x\n'

test('an app starts with the active eras and receives updates', async (t) => {
  const path = join(await t.tmp(), 'eras')
  t.is(readEras({ OTA_ERAS: path }), '', 'no era was ever announced')
  t.is(readEras({}), '', 'unsupervised')
  await writeFile(path, list)
  const era = new EraTracker(readEras({ OTA_ERAS: path }), () => undefined)
  t.alike([era.current(), era.has('mesh-1'), era.has('mesh-2')], ['mesh-1', true, false])
  t.alike([era.date('wire-3'), era.date('x'), era.date('y')], ['time:9000000000000', null, null])

  const events: string[] = []
  era.on('announced', (name) => events.push(`announced ${name}`))
  const stop = era.on('switch', (name) => events.push(name))
  era.update('announced', 'y', '')
  era.update('dated', 'y', 'time:1')
  era.update('active', 'y', '')
  era.update('active', 'y', '')
  era.update('off', 'y', '')
  t.alike(events, ['announced y', 'y'], 'each event fires once; activation is final')
  stop()
  era.update('off', 'x', '')
  era.update('active', 'wire-3', '')
  t.is(events.length, 2)
  t.alike(era.active, ['mesh-1', 'y', 'wire-3'])
})

test('a counter activates an era exactly at its threshold and is reported', (t) => {
  const reported: string[] = []
  const era = new EraTracker(list, (counter, value) => reported.push(`${counter}:${value}`))
  const rules: (string | null)[] = []
  for (const height of [178, 179, 180, 181]) {
    era.count('height', height)
    rules.push(era.current())
  }
  t.alike(rules, ['mesh-1', 'mesh-1', 'mesh-2', 'mesh-2'])
  t.alike(reported, ['height:178', 'height:179', 'height:180', 'height:181'])
  era.count('time', 9_000_000_000_001)
  t.absent(era.has('wire-3'), 'an app cannot set the time counter')
})
