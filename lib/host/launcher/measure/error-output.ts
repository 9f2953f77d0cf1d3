/** Counts the lines of an app's output, and those that report an error, a failed job or a batch of jobs. */
import { KIB } from '../../../core/base/units.ts'
import type { OutputCounts } from '../../../core/records/measurement.ts'
import { parseLogLine, valuesOf, type Fields, type LogRecord } from './log-record.ts'

// Recognises the line with which a queue library reports a failed job. Many log it below the level
// ERROR because they will retry the job, or print no level at all.

type Format = (record: LogRecord) => boolean

const inMessage =
  (form: RegExp): Format =>
  (record) =>
    form.test(record.message)

/** For libraries that also print a job's arguments or its result. */
const inWording =
  (form: RegExp): Format =>
  (record) =>
    form.test(record.wording)

export const failedJobFormats: Readonly<Record<string, Format>> = {
  'Active Job': inWording(
    /Error performing \S+ \(Job ID: |\b(?:[Rr]etrying|Discarded) [A-Z].{1,200} due to a [A-Z]/
  ),
  arq: inWording(/\ds ! \S+ (?:failed, |max retries \d+ exceeded)/),
  Asynq: inMessage(/Retry exhausted for task id=/),
  // A retry without an exception may be a poll.
  Celery: inWording(
    /\] (?:retry: Retry in \S+: |raised expected: |reject )|Soft time limit \S+ exceeded for /
  ),
  'Delayed Job': inMessage(/\) FAILED (?:\(\d+ prior attempts\)|permanently) /),
  Dramatiq: inMessage(/Retrying message '[^']+' in \d+ milliseconds/),
  // One of its messages has the spelling "occured".
  Hangfire: inMessage(/Failed to process the job '[^']+': an exception occurr?ed/),
  Laravel: inMessage(/\d ?(?:m?s|MB) FAIL$|^\[[^\]]+\]\[[^\]]*\] Failed: /),
  'Laravel as JSON': ({ fields: { status, job, connection } }) =>
    status === 'released_after_exception' ||
    (status === 'failed' && job !== undefined && connection !== undefined),
  MassTransit: inMessage(/\bR-RETRY \w+:/),
  NServiceBus: inMessage(
    / Retry (?:is going to retry|will reschedule) message '[^']+' .{0,40}because of an exception/
  ),
  Oban: ({ fields }) => fields['event'] === 'job:exception',
  Resque: inMessage(/\]\) failed: #</),
  River: inMessage(/JobExecutor: Job errored/),
  RQ: inWording(/: exception raised while executing \(/),
  Shoryuken: inMessage(/INFO: failed in: [\d.]+ ms$/),
  Sidekiq: inMessage(/\b(?:jid=|JID-).{1,300}: fail(?:: [\d.]+ sec)?$/),
  'Sidekiq as JSON': (record) => record.message === 'fail' && 'ctx' in record.fields,
  'Symfony Messenger': inWording(/Error thrown while handling message /)
}

const formats = Object.values(failedJobFormats)

function reportsFailedJob(record: LogRecord): boolean {
  return formats.some((matches) => matches(record))
}

/** A value which says that nothing has failed. */
const nothing = String.raw`(?:0(?!\w|\.\d)|<?(?:null|nil|none|false|no|undefined)\b|\[\]|\{\}|-(?!\S))`
const emptyValue = new RegExp(String.raw`^(?:${nothing}>?)?$`, 'i')

/** A word on its own: not negated, and not part of a path, a class name or a count. */
const start = String.raw`(?<![\w/\\=?&.-]|\b(?:no|not|none|0|had|without|previously) |\b(?:0|no) \w+s )`
const wordEnd = String.raw`(?![\w/\\-]|\.\w| 0(?![\w.])|: ?(?:\d+(?: ?[,;]|$| \w+:)|,|${nothing}))`
const job = String.raw`(?:job|task|message|activity)`
/** What a worker takes from a queue. */
const item = String.raw`(?:${job}(?![a-z])|\b(?:listener|consumer)\b|\b(?:event|record) \S*\d)`
const work = String.raw`(?:process|handl|execut|perform|run|consum)\w*`
const failed = String.raw`failed(?! ${job}s)|errored|panicked|threw|crashed|(?<!poll )timed out|discarded|fail(?:ure)?(?=: (?!retry))`
const withError = String.raw`(?:raised|(?:finished|completed|ended) with|because of|status:) (?:an )?(?:errors?|exception)`
const exceptionClass = String.raw`(?:\w+(?:\.|::))*[A-Z]\w*(?:Error|Exception)`

/** These count at the levels INFO and WARN too. */
export const failurePhrases: Readonly<Record<string, RegExp>> = {
  'a result on its own':
    /(?:: fail|\sFAIL)$|^fail(?:ed|ure)?$|\b(?:INFO|WARN(?:ING)?)\W+FAIL(?:ED)?\b/,
  'a job failed': new RegExp(
    String.raw`\b(?:${start}|(?<=${job}\.))(?:${failed}|${withError})${wordEnd}(?<=${item}.{0,300})(?<!\b(?:done|succeeded)\b.{0,300})`,
    'i'
  ),
  'a job could not be done': new RegExp(
    String.raw`\b${start}(?:(?:(?:failed|unable) to|could not|cannot|(?:error|exception)(?: while| in)?) (?:${work} )?(?:the )?${job}\b|failed ${job}\b|error (?:while )?${work}ing |has failed with |${job} (?:error|failure)${wordEnd})`,
    'i'
  ),
  'a job is given up':
    /\bretr(?:y|ies) (?:exhausted|exceeded)|attempted too many times|\bto (?:the )?(?:dead[ -]?letter|FailedJobRegistry)(?<!\b(?:0|no) \w+s .{0,40})/i,
  'an exception': new RegExp(
    String.raw`(?:^|\s)${exceptionClass}: | \(${exceptionClass}\)$|^${exceptionClass}$`
  )
}
const phrases = Object.values(failurePhrases)

/** These count only in a line without a level. */
const errorWord = new RegExp(
  String.raw`\b${start}(?:[a-z]*(?:error|exception)|failed|panic(?:ked)?|fatal)${wordEnd}`,
  'i'
)
/** An object with an error message, as Node, Python and Ruby print it. */
const printedError = /^\{[^{}]*\berr(?:or)?['"]?(?::| ?=>) ?['"]\w/

const namesItem = new RegExp(item, 'i')
const jobKey = /^(?:job|task|jid$)/i
const errorKey = /^(?:err(?:or)?|exception|failedReason)$/i
const successKey = /^(?:success|ok)$/i
const resultKey = /^(?:event|(?:job_?)?(?:status|state|result|outcome))$/i
const failedResult = new RegExp(
  String.raw`^(?:${job}[:._ -])?(?:fail(?:ed|ure)?|error(?:ed)?|exception|discard(?:ed)?|retryable)$`,
  'i'
)

function mentionsFailure(record: LogRecord): boolean {
  const { level, message, wording, fields } = record
  if (level === 'debug') return false
  const hasJobField = valuesOf(fields, jobKey).length > 0
  if (phrases.some((form) => form.test(hasJobField ? `job: ${wording}` : wording))) return true
  if (level === null && (errorWord.test(wording) || printedError.test(message))) return true
  return hasFailureField(record, hasJobField || namesItem.test(wording))
}

/** Nested objects are a job's data. So is the status in a message about something else. */
function hasFailureField({ level, wording, fields }: LogRecord, isAboutJob: boolean): boolean {
  const isAboutOther = !isAboutJob && level !== 'warning' && /[a-z] +[a-z\d]/.test(wording)
  if (!isAboutOther && valuesOf(fields, resultKey).some(isFailedResult)) return true
  if ((isAboutJob || level === null) && !valuesOf(fields, errorKey).every(isEmpty)) return true
  return isAboutJob && valuesOf(fields, successKey).some((one) => one === false || one === 'false')
}

function isFailedResult(value: unknown): boolean {
  return typeof value === 'string' && failedResult.test(value)
}

function isEmpty(value: unknown): boolean {
  if (typeof value === 'string') return emptyValue.test(value)
  return !value || (typeof value === 'object' && Object.keys(value).length === 0)
}

export type OutputCounters = Record<keyof OutputCounts, number>

export function newOutputCounters(): OutputCounters {
  return { lines: 0, errors: 0, definiteErrors: 0, stackTraces: 0, batchLines: 0 }
}

/** The rest of a longer line is ignored. */
const maxLineLength = 64 * KIB
/** Stack frames and batches are recognised in so much of a line. */
const headLength = 512
const newline = 0x0a
/** Node prints an error's properties and its own version below the stack trace. */
const lastLines = 20

/** How sure it is that a line reports an error. Each grade includes the ones below it. */
const grade = { none: 0, words: 1, definite: 2, stackTrace: 3 } as const

// oxlint-disable-next-line no-control-regex
export const colours = /\u001B\[[\d;]*m/g
/** Nearly all lines lack these, and need not be parsed. */
export const errorKeyword =
  /fail|err|eror|exception|retr[yi]|raised|threw|pani|pnc|discard|crashed|timed out|exceeded|attempted|reject|dead|false|unable|could not|cannot|fata|ftl|cri?t|severe|alert|emerg|stack|^[ef]\d{4} |^e\[|\t[ef] |\d [ef] +[a-z_-]+ +\[|\bfat\b|"s": ?"[ef]"|(?:l|name|severity)"?[:=] ?"?(?:[4-6]\d|[ef]\b)/i

export const pythonTraceback = 'Traceback (most recent call last)'
/** A frame of Node, Java or .NET; of Ruby, after any tags of Rails; of PHP; and Go's heading. */
export const stackFrame =
  /^(?:[ \t]+(?:at [^\s\d]|from \S+:\d)|(?:\[[^\]\n]*\] )*\S+:\d+:in [`'][^'\n]*'$|#\d+ (?:.{1,300}\(\d+\): |\[internal|\{main)|goroutine \d+ \[running)/m
const traceKey = /^(?:err(?:or)?|exception|exc_info|@x|(?:error\.)?stack(?:_?trace)?)$/i
/** Node can print a stack trace for a warning, which is no exception. */
const tracedWarning = /^(?:\(node:\d+\) .*Warning: |Trace(?::|$))/
/**
 * Next.js indents each error by one space, and Laravel each job by two. Rails tags even an empty
 * line with the request's id.
 */
const continuation =
  /^(?:\t| {2}(?!\d{4}-\d\d-\d\d )|(?:\[[\da-f-]+\])?$|Caused by|During handling|The above exception|Stack trace:|\[stacktrace)/

const batchKeyword = /batch|flush|wrote|insert|import|index|process|handled|saved|stored|sent/i
/** As in `wrote 50 events`, `50 jobs processed` and `batch of 50`. */
const batchSize =
  /\b(?:wrote|flushed|inserted|imported|indexed|processed|handled|saved|stored|sent) [1-9]\d* (?!bytes|ms)[a-z]+s\b|\b[1-9]\d* (?!bytes|ms)[a-z]+s (?:flushed|inserted|processed|saved|stored|sent)\b|\bbatch of [1-9]/i
const sizeKey = /^(?:count|size|n|rows|jobs|events|items|records|messages)$/i

/** Reads one stream. A message and its stack trace are one error. */
export class ErrorOutput {
  readonly #counts: OutputCounters
  #line = ''
  /** The grade with which the current message has been counted. */
  #grade: number = grade.none
  #isInWarning = false
  /** Python names the exception after the frames. */
  #isInTraceback = false

  constructor(counts: OutputCounters) {
    this.#counts = counts
  }

  write(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      const found = bytes.indexOf(newline, at)
      const end = found < 0 ? bytes.length : found
      const room = maxLineLength - this.#line.length
      this.#line += bytes.toString('latin1', at, Math.min(end, at + room))
      if (found < 0) return
      this.#counts.lines++
      this.#read(this.#line.replaceAll(colours, '').trimEnd())
      this.#line = ''
      at = end + 1
    }
  }

  #read(line: string): void {
    const head = line.slice(0, headLength)
    // Django Q begins the traceback on the line of its message.
    const isTraceback = head.startsWith(pythonTraceback) || line.endsWith(` : ${pythonTraceback}:`)
    if (isTraceback || stackFrame.test(head)) {
      this.#isInTraceback = isTraceback
      if (!this.#isInWarning) this.#raiseTo(grade.stackTrace)
      return
    }
    if (this.#grade !== grade.none && continuation.test(head)) return
    this.#grade = grade.none
    this.#isInWarning = tracedWarning.test(head)
    if (!this.#isInTraceback && errorKeyword.test(line)) this.#raiseTo(gradeOf(parseLogLine(line)))
    this.#isInTraceback = false
    if (reportsBatch(head)) this.#counts.batchLines++
  }

  #raiseTo(next: number): void {
    const reaches = (step: number): boolean => this.#grade < step && next >= step
    if (reaches(grade.words)) this.#counts.errors++
    if (reaches(grade.definite)) this.#counts.definiteErrors++
    if (reaches(grade.stackTrace)) this.#counts.stackTraces++
    this.#grade = next
  }
}

/** Whether the last lines of a process's output report an error. */
export function endsInError(output: string): boolean {
  const counts = newOutputCounters()
  const end = output.split('\n').slice(-lastLines).join('\n')
  new ErrorOutput(counts).write(Buffer.from(`${end}\n`))
  return counts.errors > 0
}

export function gradeOf(record: LogRecord): number {
  if (hasStackTrace(record)) return grade.stackTrace
  if (record.level === 'error' || reportsFailedJob(record)) return grade.definite
  return mentionsFailure(record) ? grade.words : grade.none
}

/** A structured logger keeps the trace within the line. */
function hasStackTrace({ level, message, fields }: LogRecord): boolean {
  if (level === 'info' || level === 'debug') return false
  const values = valuesOf(fields, traceKey).flatMap((value) =>
    typeof value === 'object' && value !== null ? valuesOf(value as Fields, traceKey) : [value]
  )
  return [message, ...values].some(
    (text) =>
      typeof text === 'string' &&
      text.includes('\n') &&
      (text.includes(pythonTraceback) || stackFrame.test(text))
  )
}

function reportsBatch(line: string): boolean {
  if (!batchKeyword.test(line)) return false
  if (batchSize.test(line)) return true
  if (!/batch|flush/i.test(line)) return false
  const sizes = valuesOf(parseLogLine(line).fields, sizeKey)
  return sizes.some((size) => typeof size !== 'object' && Number(size) > 0)
}
