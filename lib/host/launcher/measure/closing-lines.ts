/** Tells a line that only says that a script has failed from one that names a cause. */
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

export function isClosingLine(line: string): boolean {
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
