/** Finds the error with which a program has ended. Earlier lines may be about anything. */
import { colours, gradeOf, pythonTraceback, stackFrame } from './error-output.ts'
import { parseLogLine } from './log-record.ts'

/** A line of output with all that belongs to it, such as the causes of an exception. */
interface Message {
  /** Without stack frames, source code and the text of queries, which may have any words. */
  readonly lines: string[]
  isError: boolean
  /** Whether stack frames follow its last line of text. */
  hasTrace: boolean
}

const maxLineLength = 2_048
/** The query that SQLAlchemy and Laravel add to an error. */
const quotedQuery = /^\[SQL: [^]*?\]$|\((?:Connection: [^()]*, )?SQL: .*/gm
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
/** What a package manager, a script or a cleanup adds after an error, without a cause of its own. */
const afterwords = [
  /^(?:npm (?:ERR!|error|notice)|info Visit|make(?:\[\d+\])?:|\[ERROR\] *(?:$|->|To see|Re-run|For more|\[Help))/,
  /\bexit(?:ed)? (?:with )?(?:code|status)|\bcommand failed(?:[:.]|$)|\b(?:returned with error code|giving up)\b/i,
  /^\W*(?:(?:error|fatal)\W+)?(?:\w+ )?(?:migrations?|release|build|script|task)(?: \S+)? (?:failed|aborted)[\s\w,.!]{0,20}$/i,
  /^\W*(?:(?:error|fatal)\W+)?(?:could not|cannot|unable to|failed to) (?:migrate|(?:run|apply|complete) (?:\w+ ){0,2}migrations?)[\s\w.!]{0,20}$/i,
  /^\W*(?:failed|aborted|aborting|exiting)\W*$|\bsee (?:the \w+ )?above\W*$/i,
  // A shell's traps, and the last lines of a cleanup
  /^\W*(?:error|failed) (?:on|at|near) line \d+\W*$/i,
  /^\W*(?:clean(?:ing)? ?up|closing|disconnecting|shutting down|done in \d)[\s\w.]{0,30}$/i
]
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
    // Python names the exception below its traceback.
    const named = head.startsWith(pythonTraceback) ? (lines.at(-1) ?? '') : head
    if (afterwords.some((pattern) => pattern.test(named))) continue
    if (isError) return text
    later.push(text)
  }
  return ''
}

function splitMessages(output: string): readonly Message[] {
  const messages: Message[] = []
  let [previous, isInTraceback] = ['', false]
  for (const whole of output.replaceAll(colours, '').replaceAll(quotedQuery, '').split(/\r?\n/)) {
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
