/** Guesses from its words whether a line in an app's own format reports a failure. */
import { valuesOf, type LogRecord } from './log-record.ts'

/** A value which says that nothing has failed. */
const nothing = String.raw`(?:0(?!\w|\.\d)|<?(?:null|nil|none|false|no|undefined)\b|\[\]|\{\}|-(?!\S))`
const emptyValue = new RegExp(String.raw`^(?:${nothing}>?)?$`, 'i')

/** A word on its own: not negated, and not part of a path, a class name or a count. */
const start = String.raw`(?<![\w/\\=?&.-]|\b(?:no|not|none|0|had|without|previously) |\b(?:0|no) \w+s )`
const end = String.raw`(?![\w/\\-]|\.\w| 0(?![\w.])|: ?(?:\d+(?: ?[,;]|$| \w+:)|,|${nothing}))`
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
    String.raw`\b(?:${start}|(?<=${job}\.))(?:${failed}|${withError})${end}(?<=${item}.{0,300})(?<!\b(?:done|succeeded)\b.{0,300})`,
    'i'
  ),
  'a job could not be done': new RegExp(
    String.raw`\b${start}(?:(?:(?:failed|unable) to|could not|cannot|(?:error|exception)(?: while| in)?) (?:${work} )?(?:the )?${job}\b|failed ${job}\b|error (?:while )?${work}ing |has failed with |${job} (?:error|failure)${end})`,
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
  String.raw`\b${start}(?:[a-z]*(?:error|exception)|failed|panic(?:ked)?|fatal)${end}`,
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

export function mentionsFailure(record: LogRecord): boolean {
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
