/** What real drivers print is told apart: outages of their server, and the application's own errors. */
import test from 'brittle'
import {
  lastErrorOf,
  reportsMissingService
} from '../../../../lib/host/launcher/measure/missing-service.ts'
import { tailChars } from '../../../../lib/host/system/run-bounded.ts'
import { servers } from '../../../../scripts/database-errors/servers.ts'
import { readRecordings, type Recording } from '../../../support/host/database-errors.ts'

const recordings = readRecordings()
const has = (kind: string) => (one: Recording) =>
  one.situations.some((name) => name.startsWith(kind))
const outages = recordings.filter(has('outage/'))
const controls = recordings.filter(has('control/'))
const names = (found: readonly Recording[]) =>
  found.map((one) => `${one.driver} ${one.situations[0]}`)
const isOutage = (output: string): boolean => lastErrorOf(output) === 'connection'

test('every driver has outages and controls, without a path of the recording machine', (t) => {
  const drivers = Object.entries(servers).flatMap(([name, server]) =>
    server.drivers.map((driver) => `${name}/${driver}`)
  )
  for (const kind of [outages, controls])
    t.alike([...new Set(kind.map(({ driver }) => driver))].toSorted(), drivers.toSorted())
  const otherPath = /[\s("']\/(?!srv\/|usr\/(?:lib|share)\/)\w+\//
  t.alike(names(recordings.filter(({ output }) => otherPath.test(output))), [])
})

test('every outage is recognised', (t) => {
  t.alike(names(outages.filter(({ output }) => !isOutage(output))), [])
})

const isExcused = ({ output }: Recording): boolean =>
  isOutage(output) ||
  reportsMissingService(output) ||
  reportsMissingService(output.slice(-tailChars))

test('no control counts as an outage, of a command or of an app', (t) => {
  t.alike(names(controls.filter(isExcused)), [])
})

test("a refused login, and an error in the SQL, are known to be the application's own", (t) => {
  const refused = controls.filter(
    ({ driver, situations: [name = ''] }) =>
      !/cancelled|missing-file/.test(name) &&
      !(driver.startsWith('mongodb') && name.includes('syntax'))
  )
  t.alike(names(refused.filter(({ output }) => lastErrorOf(output) !== 'own')), [])
})

test('of an outage and a control in one output, the later one decides', (t) => {
  const wrong: string[] = []
  // Each recording takes part, beside one of the other kind from the same driver.
  for (const [index, one] of recordings.entries()) {
    const others = (outages.includes(one) ? controls : outages).filter(
      ({ driver }) => driver === one.driver
    )
    const other = others[index % others.length]!
    if (isOutage(`${other.output}applying 12\n${one.output}`) !== outages.includes(one))
      wrong.push(names([other, one]).join(', then '))
  }
  t.alike(wrong, [])
})
