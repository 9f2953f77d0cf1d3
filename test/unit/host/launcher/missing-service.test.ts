/** Which output says that another service cannot be reached. */
import test from 'brittle'
import {
  lastErrorOf,
  reportsMissingService,
  serviceErrors
} from '../../../../lib/host/launcher/measure/missing-service.ts'
import { readRecordings } from '../../../support/host/database-errors.ts'
import { outages } from './output-lines.ts'

/** These follow the libraries' sources. */
const otherLines = [
  'pika.exceptions.AMQPConnectionError',
  'httpx.ConnectTimeout',
  'requests.exceptions.ConnectTimeout: HTTPConnectionPool(host=db.test, port=80)',
  'org.apache.http.conn.ConnectTimeoutException: db.test:80',
  'FATAL: connection to server was lost'
]
const lines = [...Object.values(outages).flat(), ...otherLines]
const recorded = readRecordings().flatMap(({ output }) => output.split('\n'))
const everyLine = [...new Set([...lines, ...recorded])]
  .filter((line) => !/^\s+(?:at|from|File) /.test(line))
  .join('\n')
const reportsOutage = (output: string): boolean => lastErrorOf(output) === 'connection'

/** Tries each alternative, also a nested one, with an empty group that shows whether it matched. */
function unusedAlternatives({ source, flags }: RegExp): readonly string[] {
  return [...source.matchAll(/(?<=^|\(\?:|\|)/g)].flatMap(({ index }) => {
    const rest = source.slice(index)
    const marked = new RegExp(`${source.slice(0, index)}(?<used>)${rest}`, `${flags}g`)
    const matches = [...everyLine.matchAll(marked)]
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

const refused = 'Error: connect ECONNREFUSED 127.0.0.1:5432'

test("an option's name is no evidence", (t) => {
  for (const line of [
    'Database: jdbc:mysql://db.test:3306/shop?connectTimeout=10000 (MySQL 8.0)',
    'Error: bad URL mongodb://db.test/?serverSelectionTimeoutMS=5000&connectTimeoutMS=100',
    'Error: no schema in Host=db.test;Connection Timeout=30',
    'Error: unknown options\n  connectionTimeoutMillis: 500,\n  connect timeout: 5',
    'Error: unknown option ConnectTimeout',
    'Opening a connection to server db.test'
  ])
    t.alike([lastErrorOf(line), reportsMissingService(line)], ['unknown', false], line)
})

test('an earlier line is no evidence', (t) => {
  for (const output of [
    `${refused}\napplying 12\nError: the prices do not add up`,
    `${refused}\n    at connect (/a.js:1:1)\nRangeError: too many prices\n    at run (/a.js:2:1)`,
    `${refused}, retrying\napplying 12\nMigration failed`,
    `${refused}\nconnected\nthe prices do not add up`,
    'WARN metrics: connection refused\nthe prices do not add up',
    'db.test:5432 - Connection refused\napplying 12',
    '{"level":"warn","msg":"ECONNREFUSED"}\n{"level":"error","msg":"the prices do not add up"}'
  ])
    t.is(lastErrorOf(output), 'unknown', output)
})

test('nor are the words of a query or of the source', (t) => {
  for (const output of [
    "DataError: too long\n[SQL: UPDATE jobs\nSET error = 'Connection refused']\n[parameters: {}]",
    "QueryException: too long (Connection: mysql, SQL: UPDATE jobs SET error = 'ECONNREFUSED')",
    "Error: too long\n    at run (/a.js:1:1) {\n  sql: 'SELECT ECONNREFUSED'\n}",
    'Traceback (most recent call last):\n  File "a.py", line 1, in f\n    fix("Connection refused")\nKeyError: 1'
  ])
    t.is(lastErrorOf(output), 'unknown', output)
})

test('a lost connection stays the last error, whatever a wrapper or a cleanup adds', (t) => {
  for (const rest of [
    'npm error Lifecycle script `migrate` failed with error:\nnpm error code 1',
    'error Command failed with exit code 1.\ninfo Visit https://yarnpkg.test for documentation.',
    ' ELIFECYCLE  Command failed with exit code 1.',
    'make: *** [Makefile:2: migrate] Error 1',
    'Script @php artisan migrate handling the deploy event returned with error code 1',
    'Traceback (most recent call last):\n  File "a.py", line 1\nsubprocess.CalledProcessError: Command returned non-zero exit status 1.',
    'Error: migration 0042 failed',
    'Closing the pool\nDone in 0.3s'
  ])
    t.is(lastErrorOf(`${refused}\n${rest}\n`), 'connection', rest)
  for (const output of [
    `${refused}, retrying\n${refused}, retrying\ngiving up`,
    'starting\n127.0.0.1:5432 - no response\n',
    `\u001B[31m${refused}\u001B[0m\r\n`,
    '\nIn Connection.php line 671:\n\n  SQLSTATE[HY000] [2002] Connection refused\n\nmigrate [--force]',
    'Error: query failed: INSERT INTO a VALUES (1) ON DUPLICATE KEY UPDATE b = 1 - Connection lost'
  ])
    t.is(lastErrorOf(output), 'connection', output)
})

test("a script's own summary of a lost connection is an outage, and that of another error is not", (t) => {
  const plain = 'connect ECONNREFUSED 127.0.0.1:5432'
  const ownError = 'Error: the prices do not add up'
  for (const [first, summary] of [
    [plain, 'Error: could not run migrations'],
    [plain, 'Closing the pool'],
    [plain, 'Done in 0.2s'],
    ['bash: connect: Connection refused', 'cleaning up'],
    ["curl: (7) Couldn't connect to server", 'Error on line 1'],
    ["curl: (7) Couldn't connect to server", 'ERROR: schema update failed, see above']
  ]) {
    t.is(lastErrorOf(`${first}\n${summary}\n`), 'connection', summary)
    t.is(lastErrorOf(`${first}\n${ownError}\n${summary}\n`), 'unknown', summary)
    t.is(lastErrorOf(`${first}, retrying\napplying 12\n${summary}\n`), 'unknown', summary)
  }
  for (const last of [
    'Error: database not available after 3 attempts',
    'ERROR: database is unavailable',
    'Timed out waiting for the database',
    'Is the database running?'
  ]) {
    t.is(lastErrorOf(`waiting for database: ${plain}\n${last}\n`), 'connection', last)
    t.is(lastErrorOf(`${last}\nconnected\n${ownError}\n`), 'unknown', last)
  }
  t.is(lastErrorOf(`${plain}\nError: could not run migrations: too many prices`), 'unknown')
})

const closingLines = `
Deploy failed
❌ Migration failed!
Deployment failed, rolling back
Database migration failed. Aborting deploy.
Error: something went wrong
FATAL: release step failed for shop-api
[deploy] failed at 2027-01-04T10:00:00Z
2027-01-04 10:00:00 ERROR Deployment of shop v2.0.0 was not successful
Failed to deploy shop v2.0.0
deploy.sh: line 12: migrate failed with status 2
An error occurred during deployment
ERROR: prisma migrate deploy failed
Migrations failed, check the logs
Pre-deploy hook failed (rc=1)
alembic failed
Oops, something failed - please contact the team
*** DEPLOY FAILED ***
Deploy failed: migrate step
Migration failed; not starting the app
Couldn't update the database
Release aborted due to errors
Migration error
Deploy failed (web-1), sending an alert
Deploy failed; database left unchanged
Deploy failed, releasing the lock
Deploy failed after 3 attempts
::error::Deploy failed
{"level":"error","msg":"deploy failed"}
level=error msg="migration failed"
Aborting the release
/app/deploy.js:5\n  throw new Error('Deploy failed')\n  ^\n\nError: Deploy failed\n    at run (/app/deploy.js:5:9)
Traceback (most recent call last):\n  File "a.py", line 1\nRuntimeError: deploy failed`
  .trim()
  .split(/\n(?![\s]|Error: Deploy failed|RuntimeError)/)

const linesWithCause = [
  'Deploy failed: the prices do not add up',
  'Deploy failed because the prices do not add up',
  'Deploy failed:\n  the prices do not add up',
  'Migration failed (3 rows have no owner)',
  'Migration checksum validation failed',
  'Error: could not open seeds.sql',
  'Failed to parse config.yml',
  'Assertion failed',
  'Error: disk full, aborting',
  'Error: ENOSPC',
  'KeyError: 1',
  'ActiveRecord::ConcurrentMigrationError',
  '{"level":"error","msg":"deploy failed","error":"the prices do not add up"}'
]

const wrong = (kind: string, first: string, later: readonly string[]) =>
  later.filter((line) => lastErrorOf(`${first}\n${line}\n`) !== kind)

test('a later line cancels a lost connection only if it names a cause of its own', (t) => {
  for (const first of [refused, 'bash: connect: Connection refused']) {
    t.alike(wrong('connection', first, closingLines), [])
    t.alike(wrong('unknown', first, linesWithCause), [])
  }
  t.alike(wrong('own', 'ERROR: syntax error at or near "NUL"', closingLines), [])
  t.alike(wrong('unknown', `${refused}, retrying\napplying 12`, closingLines), [])
})

test('no closing line changes what a recorded driver has said', (t) => {
  const changed = readRecordings().filter(({ output }, index) => {
    const line = closingLines[index % closingLines.length]
    const kind = lastErrorOf(output)
    return kind !== 'unknown' && lastErrorOf(`${output}${line}\n`) !== kind
  })
  t.alike(changed, [])
})

test("drizzle-kit's spinner and its quoted query hide no error", (t) => {
  const spinner = '[⣷] applying migrations...'
  const frames = `${spinner}\u001B[2K\u001B[1G`.repeat(100) + spinner
  const wrapped = (query: string, cause: string): string =>
    `${frames}DrizzleQueryError: Failed query: ${query}\nparams: \n    at migrate (/a.ts:1:1) {\n  cause: ${cause}\n}`
  const cases = [
    [`${frames}${refused}\n`, 'connection'],
    [`${frames}${refused}\nDeploy failed\n`, 'connection'],
    [wrapped('CREATE SCHEMA IF NOT EXISTS "drizzle"', refused), 'connection'],
    [wrapped("DO $$ BEGIN\nRAISE 'table a does not exist';\nEND $$", refused), 'connection'],
    [wrapped("SELECT 'Connection refused'", 'error: division by zero'), 'unknown'],
    [wrapped('CREATE TABLE a (\n\t"id" NUL\n);', 'error: syntax error at or near "NUL"'), 'own'],
    [frames, 'unknown']
  ] as const
  for (const [output, kind] of cases) t.is(lastErrorOf(output), kind, output.slice(frames.length))
})

test('a taken lock is no error of the command itself, even if a query reports it', (t) => {
  for (const output of [
    'migrations table is already locked (ERROR: duplicate key value violates unique constraint "a")',
    "ERROR 1062 (23000): Duplicate entry '1' for key 'migration_lock.PRIMARY'",
    'NOTICE:  relation "schema_migrations" already exists, skipping\nDeploy failed'
  ])
    t.is(lastErrorOf(output), 'unknown', output)
  t.is(lastErrorOf("ERROR 1060 (42S21): Duplicate column name 'lock_version'"), 'own')
})

test('a mistake in the program is its own, unless it follows from the lost connection', (t) => {
  const traceback = 'Traceback (most recent call last):\n  File "a.py", line 1, in f\n    f()\n'
  const cleanup = `${traceback}NameError: name 'db' is not defined`
  const link = 'During handling of the above exception, another exception occurred:'
  t.is(lastErrorOf(cleanup), 'own')
  for (const line of [
    'sh: 1: alembic: not found',
    'spawn alembic ENOENT',
    'setpriv: failed to execute alembic: No such file or directory'
  ])
    t.is(lastErrorOf(line), 'own', line)
  t.is(
    lastErrorOf(`${traceback}ConnectionRefusedError: 111\n\n${link}\n\n${cleanup}`),
    'connection'
  )
})

test("a client that goes away is no outage of an app's service", (t) => {
  for (const line of ['Error: read ECONNRESET', 'Error: connection closed'])
    t.alike([lastErrorOf(line), reportsMissingService(line)], ['connection', false], line)
})

test('every alternative of every pattern has a line', (t) => {
  t.alike(serviceErrors.flatMap(unusedAlternatives), [])
  t.alike(unusedAlternatives(/EMFILE|connection (?:eaten|refused|sold)/i), [
    'EMFILE',
    'eaten',
    'sold'
  ])
})
