/** Finds the error with which a program has ended. Earlier lines may be about anything. */
import { isClosingLine } from './closing-lines.ts'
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
