/**
 * Finds the error with which a program has ended. Earlier lines may be about anything, and later ones
 * often say only that a script has failed.
 */
import { colours, gradeOf, pythonTraceback, stackFrame } from './error-output.ts'
import { parseLogLine, valuesOf } from './log-record.ts'

const oneOf = (words: string): string => `(?:${words.trim().replaceAll(/\s+/g, '|')})`

/** What package managers, build tools and cleanups add after an error. */
const wrappers = [
  /^(?:npm (?:ERR!|error|notice)|info Visit|make(?:\[\d+\])?:|Node\.js v\d|\[ERROR\] *(?:$|->|To see|Re-run|For more|\[Help))/,
  /\bexit(?:ed)? (?:with )?(?:code|status)|\bcommand failed(?:[:.]|$)|\b(?:returned with error code|giving up)\b/i
]
/** The class of an exception names a cause, unless scripts throw it for any failure. */
const specificException =
  /\b(?!Runtime|Standard|Command|Deploy|Migration(?:Error|Exception))[A-Z]\w*(?:Error|Exception)\b/
const causeWords = new RegExp(
  String.raw`\b${oneOf(`assert\\w* checksums? constraints? conflicts? denied duplicate invalid
    lock(?:ed)? memory mismatch missing pars(?:e|ing) permissions? space syntax validat\\w+`)}\b`,
  'i'
)
const failureWords = new RegExp(
  String.raw`\b${oneOf(`fail\\w* err(?:ors?|ored)? fatal abort\\w* unsuccessful(?:ly)? problems? broke
    cancell?ed not.successful (?:went|gone).wrong (?:could|did|can|was|were).?n[o']?t unable non-zero`)}\b`,
  'gi'
)
const stepWords = new RegExp(
  String.raw`\b${oneOf(`\\w*deploy\\w* \\w*migrat\\w* releas\\w+ build\\w* scripts? sh steps? tasks? jobs? hooks?
    commands? set.?up up(?:dat|grad)\\w+ install\\w* seed(?:ing|er)? sync\\w* prepar\\w+ init\\w* \\w*start\\w* provision\\w* commit
    rollout pipeline phase stage process\\w* operation schema database db something line code status rc
    run\\w* execut\\w+ appl(?:y|ied|ying) complete\\w* finish\\w* continue proceed occurr?ed`)}\b`,
  'i'
)
/** How advice begins, or a statement about what the script does next. */
const nextStep = new RegExp(
  String.raw`^(?:${oneOf(`see check please contact refer look review fix try re-?run exit\\w* stopp\\w+ bailing
    roll(?:ing|ed)?.?back revert\\w* restoring releasing keeping leaving notifying sending alerting skipping
    will.not won't clean(?:ing)?.?up closing
    disconnecting shutting.down done.in oops sorry not.\\w+ing no.changes nothing
    (?:the.)?(?:old|previous).(?:version|release) (?:the.)?(?:full.)?(?:logs?|details) for.(?:more|details)`)})\b|\b(?:above|unchanged|untouched)$`,
  'i'
)
/** Tags such as `[deploy]`, and words with digits, such as times, versions and hosts. */
const decoration = /^(?:\W*\[[^\]]*\])+(?=.*[a-z])|\b[a-z-]*\d[\w.:+-]*\b/gi
const causeKey = /^(?:err(?:or)?|exception|cause|reason)$/i
const clauseEnd = /[:;,.!](?:\s|$)|\s[-–—]+\s|[()]|\b(?:because|due to)\b/i

function isClosingLine(line: string): boolean {
  // oxlint-disable-next-line messages/no-matching -- The release command has printed it.
  if (wrappers.some((pattern) => pattern.test(line))) return true
  if (specificException.test(line)) return false
  const { message, fields } = parseLogLine(line)
  // oxlint-disable-next-line messages/no-matching -- The release command has printed it.
  const clauses = [message, ...valuesOf(fields, causeKey).map((cause) => JSON.stringify(cause))]
    .join(': ')
    .replaceAll(decoration, '')
    .split(clauseEnd)
    .map((clause) => wordsOf(clause).join(' '))
    .filter(Boolean)
  const first = clauses.findIndex(isSummary)
  if (first < 0) return false
  // A script's name or a log level may come first, and the name of the step that has failed last.
  const isLabel = (clause: string, index: number): boolean =>
    (index < first && !clause.includes(' ')) || wordsOf(clause).every((one) => stepWords.test(one))
  return clauses.every((clause, index) => isSummary(clause) || isLabel(clause, index))
}

/** As in `deploy failed`, `alembic failed`, `could not migrate the shop` and `rolling back`. */
function isSummary(clause: string): boolean {
  if (nextStep.test(clause)) return true
  if (causeWords.test(clause)) return false
  const subject = clause.replaceAll(failureWords, '')
  return subject !== clause && (stepWords.test(subject) || wordsOf(subject).length <= 1)
}

function wordsOf(text: string): readonly string[] {
  return text.match(/\p{L}[\p{L}\d'./_-]*/gu) ?? []
}

/** A line of output with all that belongs to it, such as the causes of an exception. */
interface Message {
  /** Without stack frames, source code and the text of queries, which may have any words. */
  readonly lines: string[]
  isError: boolean
  /** Whether stack frames follow its last line of text. */
  hasTrace: boolean
}

const maxLineLength = 2_048
/** The query that SQLAlchemy, Laravel and Drizzle add to an error, and the line at which Node has thrown. */
const quotedQuery =
  /^\[SQL: [^]*?\]$|\((?:Connection: [^()]*, )?SQL: .*|(?<=Failed query): [^]*?\nparams: .*|^\S+:\d+\n\s*throw .*\n\s*\^+$/gm
/** A spinner, as that of drizzle-kit, erases its line for each frame, and an error can follow on it. */
// oxlint-disable-next-line no-control-regex
const spinnerEnd = /\u001B\[2K(?:\u001B\[1G)?|(?<=\.\.\.)(?=\w*[Ee]rror\b)/g
/** Other ways to show a query, its values, or the program's source. */
const quotedData =
  /^\W*(?:sql|query|statement|parameters|params|detail|LINE \d+)"? *:|^\W*\d+ ?[▕|]/i
/** How Java, Rake and PHP begin another exception of the same chain. */
const causeHeading = /^(?:Caused by|Next \S+: )/
/** How Python, PHP and Node go on with an error at the left margin. */
const continuation =
  /^(?:During handling|The above exception|\(Background on|Stack trace:|Emitted 'error'|[\]}]+$)/
/** Ruby prints each cause in the same form, directly below the frames of the exception. */
const rubyException = /^\S+:\d+:in [`'][^'\n]*': /
/** These are errors without a word that says so. */
const errorCode = /\bSQLSTATE\b/
/** Python prints these while it exits, after the error that has ended the program. */
const ignoredException = /^Exception ignored in/
/** The program has gone on after such an error. */
const tolerated =
  /\b(?:retry|retrying|trying again|waiting|continuing|ignor\w+|skipping|falling back)\b/i
const recovered = /(?<!not )\b(?:(?:re)?connected|connection established|is (?:up|ready))\b/i

/**
 * The text of the last error, or '' if there is none. `isKnown` recognises a failure in a line that
 * has no mark of an error.
 */
export function findLastError(output: string, isKnown: (text: string) => boolean): string {
  const later: string[] = []
  for (const { lines, isError, hasTrace } of splitMessages(output).toReversed()) {
    const [head = ''] = lines
    const text = lines.join('\n')
    if (ignoredException.test(head)) continue
    if (isKnown(text)) {
      const isFinal = isError && !tolerated.test(head) && !later.some((one) => recovered.test(one))
      return hasTrace || isFinal || later.length === 0 ? text : ''
    }
    // Python names the exception below its traceback, and a colon announces a cause on the next line.
    const named = head.startsWith(pythonTraceback)
      ? (lines.at(-1) ?? '')
      : lines.slice(0, head.endsWith(':') ? 2 : 1).join(' ')
    if (isClosingLine(named)) continue
    if (isError) return text
    later.push(text)
  }
  return ''
}

function splitMessages(output: string): readonly Message[] {
  const messages: Message[] = []
  let [previous, isInTraceback] = ['', false]
  const text = output.replaceAll(colours, '').replaceAll(spinnerEnd, '\n')
  for (const whole of text.replaceAll(quotedQuery, '').split(/\r?\n/)) {
    const line = whole.slice(0, maxLineLength).trimEnd()
    if (line === '' || quotedData.test(line)) continue
    const current = messages.at(-1)
    const isIndented = /^\s/.test(line)
    if (isInTraceback) {
      // Which function has failed can be all that tells a missing socket from a missing file.
      if (!isIndented || line.startsWith('  File ')) current?.lines.push(line)
      isInTraceback = isIndented
    } else if (stackFrame.test(line)) addFrame(messages)
    else {
      isInTraceback = line.startsWith(pythonTraceback)
      const isCause =
        causeHeading.test(line) || (rubyException.test(line) && previous.startsWith('\t'))
      const isAnnounced = previous.endsWith(':') || ignoredException.test(previous)
      const continuesError = isIndented || isCause || isAnnounced || continuation.test(line)
      if (current !== undefined && (current.isError ? continuesError : line.startsWith('\t'))) {
        current.lines.push(line)
        if (isCause) current.hasTrace = false
      } else
        messages.push({
          lines: [line],
          isError: isInTraceback || isErrorLine(line),
          hasTrace: false
        })
      if (isInTraceback) addFrame(messages)
    }
    previous = line
  }
  return messages
}

/** The lines between an error and its first frame are the rest of its text. */
function addFrame(messages: Message[]): void {
  const index = messages.findLastIndex(({ isError }) => isError)
  const error = messages[index]
  if (error !== undefined && !error.hasTrace)
    error.lines.push(...messages.splice(index + 1).flatMap(({ lines }) => lines))
  Object.assign(messages.at(-1) ?? {}, { isError: true, hasTrace: true })
}

function isErrorLine(line: string): boolean {
  return rubyException.test(line) || errorCode.test(line) || gradeOf(parseLogLine(line)) > 0
}
