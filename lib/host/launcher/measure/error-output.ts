/** Counts the lines of an app's output, and those that report an error or a batch of jobs. */
import { KIB } from '../../../core/base/units.ts'
import type { OutputCounts } from '../../../core/records/measurement.ts'
import { reportsFailedJob } from './failed-jobs.ts'
import { mentionsFailure } from './failure-words.ts'
import { parseLogLine, valuesOf, type Fields, type LogRecord } from './log-record.ts'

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
