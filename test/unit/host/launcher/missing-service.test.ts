/** Which output says that another service cannot be reached. */
import test from 'brittle'
import {
  reportsMissingService,
  reportsOutage,
  serviceErrors
} from '../../../../lib/host/launcher/measure/missing-service.ts'
import { outages } from './output-lines.ts'

const lines = Object.values(outages).flat()

/** Tries each alternative, also a nested one, with an empty group that shows whether it matched. */
function unusedAlternatives({ source, flags }: RegExp): readonly string[] {
  return [...source.matchAll(/(?<=^|\(\?:|\|)/g)].flatMap(({ index }) => {
    const rest = source.slice(index)
    const marked = new RegExp(`${source.slice(0, index)}(?<used>)${rest}`, `${flags}g`)
    const matches = [...lines.join('\n').matchAll(marked)]
    return matches.some(({ groups }) => groups?.['used'] === '') ? [] : rest.split(/[|)]/, 1)
  })
}

test('a service that cannot be reached is recognised in the output', (t) => {
  for (const line of lines) t.ok(reportsMissingService(`${line}\n    at main\n`), line)
  const others = [
    "TypeError: Cannot read properties of undefined (reading 'connect')",
    'connected',
    ''
  ]
  for (const output of others) t.absent(reportsMissingService(output), output)
})

test('a service that refuses a login is not down', (t) => {
  const failed = 'connection to server at "db.test", port 5432 failed:'
  const refusals = [
    `${failed} FATAL:  password authentication failed for user "app"`,
    `${failed} FATAL:  database "shop" does not exist`,
    `${failed} FATAL:  role "app" is not permitted to log in`,
    `${failed} FATAL:  permission denied for database "shop"`,
    `${failed} fe_sendauth: no password supplied`,
    'Failed to connect: WRONGPASS invalid username-password pair',
    "Unable to connect to database: Unknown database 'shop'"
  ]
  for (const line of refusals) t.absent(reportsOutage(line), line)
  const down = [
    `${failed} Connection refused`,
    `${failed} timeout expired`,
    `${failed} FATAL:  the database system is starting up`,
    `${failed} FATAL:  sorry, too many clients already`
  ]
  for (const line of [...down, ...lines]) t.ok(reportsOutage(line), line)
})

test('a missing module is no outage', (t) => {
  t.absent(reportsOutage('Cannot resolve module ./migrations/12'))
  t.absent(reportsOutage('npm error Could not resolve dependency:'))
})

test('every alternative of every pattern has a line', (t) => {
  t.alike(serviceErrors.flatMap(unusedAlternatives), [])
  t.alike(unusedAlternatives(/EPIPE|connection (?:lost|refused|reset)/i), [
    'EPIPE',
    'lost',
    'reset'
  ])
})
