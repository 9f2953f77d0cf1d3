/** Which lines of an app's output report an error. */
import test from 'brittle'
import * as fc from 'fast-check'
import {
  endsInError,
  errorKeyword,
  ErrorOutput,
  failedJobFormats,
  failurePhrases,
  gradeOf,
  newOutputCounters,
  type OutputCounters
} from '../../../../lib/host/launcher/measure/error-output.ts'
import { parseLogLine } from '../../../../lib/host/launcher/measure/log-record.ts'
import * as lines from './output-lines.ts'

function countsIn(text: string, chunkBytes = 7): OutputCounters {
  const counts = newOutputCounters()
  const reader = new ErrorOutput(counts)
  const bytes = Buffer.from(`${text}\n`)
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    reader.write(bytes.subarray(at, at + chunkBytes))
  }
  return counts
}

/** All errors, the definite ones, and the stack traces. */
function errorsIn(text: string, chunkBytes?: number): readonly number[] {
  const { errors, definiteErrors, stackTraces } = countsIn(text, chunkBytes)
  return [errors, definiteErrors, stackTraces]
}

const thrice = (text: string): string => [text, text, text].join('\n')

test('an exception counts once with its stack trace, however the output is fragmented', (t) => {
  for (const [name, text] of Object.entries(lines.stackTraces)) {
    for (const size of [3, Infinity]) t.alike(errorsIn(thrice(text), size), [3, 3, 3], name)
  }
})

const monerod = (level: string, text: string): string =>
  `\u001B[0m\u001B[0;31m2027-01-02 06:41:04.048\t${level} \u001B[0;31m${text}`
const mongo = (level: string, text: string): string =>
  `{"t":{"$date":"2027-01-02T06:39:43.589+00:00"},"s":"${level}",  "c":"CONTROL",  "id":20557,   "ctx":"initandlisten","msg":"${text}"}`

/** For each program: its line with a level and a text, the levels of an error, and others. */
const shortLevels = {
  monerod: [monerod, ['E', 'F'], ['I', 'W', 'D', 'T']],
  MongoDB: [mongo, ['E', 'F'], ['I', 'W', 'D2']],
  'MongoDB before 4.4': [
    (level: string, text: string) =>
      `2027-01-02T06:39:43.589+0000 ${level}  STORAGE  [conn1] ${text}`,
    ['E', 'F'],
    ['I', 'W', 'D1']
  ],
  Tor: [
    (level: string, text: string) => `Jan 02 06:39:40.989 [${level}] ${text}`,
    ['err'],
    ['notice', 'warn']
  ],
  Nimbus: [
    (level: string, text: string) => `${level} 2027-01-02 06:39:40.989+00:00 ${text}    slot=7`,
    ['ERR', 'FAT'],
    ['INF', 'NTC', 'NOT', 'WRN']
  ],
  'Nimbus as JSON': [
    (level: string, text: string) => `{"lvl":"${level}","msg":"${text}"}`,
    ['ERR', 'FAT'],
    ['INF', 'NTC']
  ]
} as const

test('a short level decides, whatever the words of its line are', (t) => {
  for (const [name, [line, errors, others]] of Object.entries(shortLevels)) {
    for (const level of errors)
      t.alike(errorsIn(thrice(line(level, 'no'))), [3, 3, 0], `${name} ${level}`)
    for (const level of others)
      t.alike(errorsIn(line(level, 'dial failed')), [0, 0, 0], `${name} ${level}`)
  }
  for (const text of [
    'mounted a FAT volume',
    'FAT 32 found',
    '{"s":"F","msg":"size"}',
    'wrote [err] to a file'
  ])
    t.is(countsIn(text).errors, 0, text)
})

test('the level ERROR is a definite error', (t) => {
  for (const [name, text] of Object.entries(lines.errorLevels))
    t.alike(errorsIn(thrice(text)), [3, 3, 0], name)
})

test("each library's report of a failed job is a definite error, at any level", (t) => {
  t.alike(Object.keys(lines.jobLines), Object.keys(failedJobFormats))
  for (const [name, [harmless, ...failures]] of Object.entries(lines.jobLines)) {
    t.alike(errorsIn(harmless), [0, 0, 0], name)
    for (const line of failures) t.alike(errorsIn(line), [1, 1, 0], line)
    t.ok(failedJobFormats[name]!(parseLogLine(failures[0]!)), name)
  }
  t.alike(errorsIn(thrice(lines.jobLines['Laravel']![1]!)), [3, 3, 0], 'although it is indented')
})

test('words in any other line are only a guess', (t) => {
  for (const text of lines.failureWords) t.alike(errorsIn(thrice(text)), [3, 0, 0], text)
  const wordings = lines.failureWords.map((line) => parseLogLine(line).wording)
  for (const [name, form] of Object.entries(failurePhrases))
    t.ok(
      wordings.some((text) => form.test(text)),
      `${name} has an example`
    )
})

test('other output is not an error', (t) => {
  for (const text of lines.harmlessLines) t.is(countsIn(text, 1_000).errors, 0, text.slice(0, 80))
})

const alarming = fc.constantFrom(
  ...Object.values(lines.stackTraces),
  ...Object.values(lines.errorLevels),
  ...Object.values(lines.jobLines).flat(),
  ...lines.failureWords
)

test("a job's data is never its result", async (t) => {
  const key = fc.constantFrom('level', 'msg', 'error', 'status', 'stack', 'event', 'toString')
  const data = fc.dictionary(key, fc.oneof(alarming, fc.constantFrom('error', 'failed', 50)))
  await fc.assert(
    fc.property(data, (payload) => {
      const json = JSON.stringify({ payload, level: 'info', msg: 'job done' })
      const logfmt = `payload=${JSON.stringify(JSON.stringify(payload))} level=info msg="job done"`
      return countsIn(`${json}\n${logfmt}`, Infinity).errors === 0
    })
  )
  t.pass()
})

test('a line without a keyword would not have counted, and no line throws', async (t) => {
  const word = alarming.chain((text) => fc.constantFrom(...text.split(/\s+/)))
  const line = fc.oneof(
    fc.array(word, { maxLength: 6 }).map((words) => words.join(' ')),
    fc.json()
  )
  await fc.assert(
    fc.property(line, (text) => gradeOf(parseLogLine(text)) === 0 || errorKeyword.test(text)),
    { numRuns: 1_000 }
  )
  t.pass()
})

test('only an error in its last lines shows why a process has exited', (t) => {
  const jobs = 'job done\n'.repeat(50)
  for (const text of [...Object.values(lines.stackTraces), ...Object.values(lines.errorLevels)])
    t.ok(endsInError(`${jobs}${text}\n\nNode.js v20`), text)
  t.absent(endsInError(`${lines.traceback}\n${jobs}memory limit reached\n`))
})

test('a long line is parsed, and one that is cut off keeps its first fields', (t) => {
  const [long, cut] = ['x'.repeat(9_000), 'x'.repeat(90_000)]
  t.alike(errorsIn(`{"level":"info","args":["${long}"],"status":"failed"}`, 100), [1, 0, 0])
  t.alike(errorsIn(`{"level":50,"body":"${cut}"}`, 100), [1, 1, 0])
})

test('a batch of jobs is told from a heartbeat', (t) => {
  const batches = ['INFO wrote 50 events', '9 jobs processed', '{"msg":"batch saved","count":50}']
  const others = [
    'INFO wrote 0 events',
    'sent 64 bytes',
    'msg=flushed count=0',
    'no jobs for 5 seconds'
  ]
  for (const line of batches) t.is(countsIn(line).batchLines, 1, line)
  for (const line of others) t.is(countsIn(line).batchLines, 0, line)
})
