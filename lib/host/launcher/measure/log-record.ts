/** Parses a line of output, in JSON, logfmt or plain text, into its level, message and fields. */

export type Fields = Readonly<Record<string, unknown>>
type Level = 'debug' | 'info' | 'warning' | 'error'

export interface LogRecord {
  readonly level: Level | null
  /** The message field, or else the line's plain text. */
  readonly message: string
  /** The message without fields, quoted text and other data, which may say anything. */
  readonly wording: string
  readonly fields: Fields
}

/** Only so much of a message's start is examined, and as much of its end. */
const maxTextLength = 1_024
const maxPrefixLength = 160

const levelKey = /^(?:(?:log[._]?)?level(?:_?name)?|lvl|severity(?:_?text)?|@l(?:evel)?)$/i
const messageKey = /^(?:msg|@?message|event|@mt?)$/i
const levelWords = [
  /\b(TRACE|DEBUG|DBG|INFO?|NOTICE|LOG|WARN(?:ING)?|WRN|ERR(?:OR)?|FATAL|FTL|CRIT(?:ICAL)?|SEVERE|D?PANIC)\b(?!$)/,
  // These are also words and names. They count at the start, after a time, or beside a bracket.
  /(?:^\s*|\d:\d\d\S*(?: UTC| [+-]\d{4})?\s+\[?|\[(?=(?:ERRO|EROR|FATA)\])|\b(?=\w{4}\[\d))(TRAC|TRCE?|DEBU|DEBG|DBUG|ERRO|EROR|FATA)[\s[\]:]/,
  // These could also be other abbreviations, so they count only as logrus, btcd and zerolog write them.
  /(?:^(?=PANI\[)|\d:\d\d\S* \[(?=\w+\])|\d:\d\d(?:[AP]M|:\d\dZ) (?=PNC))(PANI|PNC|CRT)[ [\]]/,
  /(?:^|[[<.\t]|\d )(trace|debug|info|notice|warn(?:ing)?|error|fail|fatal|dpanic|crit|alert|emerg)(?: *\]|[>:\t])/i,
  // The formats of klog and of CometBFT.
  /^([IWEF])\d{4} \d\d:/,
  /^([DIWE])\[\d{4}-\d\d-\d\d\|/,
  // Those of monerod, of MongoDB before 4.4, of Tor and of Nimbus.
  /\d:\d\d\.\d{3}\t([TDIWEF]) /,
  /\d:\d\d\.\d{3}(?:Z|[+-]\d{4}) ([DIWEF])\d? +[A-Z_-]+ +\[/,
  /\d:\d\d\.\d{3} \[(err)\] /,
  /^(FAT|NTC|NOT) \d{4}-\d\d-\d\d /
]
/** Pino and Bunyan number their levels from 10 to 60, and Monolog from 100 to 600. */
const levelNames: readonly (readonly [Level, RegExp])[] = [
  [
    'error',
    /^(?:[ef]$|err|eror|fail|fat(?:a|$)|ftl|cri?t|severe|d?pani|pnc|alert|emerg|[56]0$|[4-6]\d0$)/i
  ],
  ['warning', /^(?:w|40$|300$)/i],
  ['debug', /^(?:d|t$|tra?c|verbose|[12]0$|100$)/i]
]

/** A `key=value` pair. Quoted text, a job's data and other words are skipped. */
const logfmtToken =
  /(?:with arguments: |succeeded in ).*|([\w.@-]+)=("(?:[^"\\]|\\.)*"|\S*)|"(?:[^"\\]|\\.)*"|'[^']*'|[\w.]+\([^()]*\)|\S+/g
/** The fields at the start of a JSON object, up to the first one that is nested or cut off. */
const leadingFields = /^\{(?:"[^"]*": ?(?:"(?:[^"\\]|\\.)*"|[\w.+-]+), ?)+/
/** What follows is a job's arguments in Active Job, and its return value in Celery. */
const dataSuffix = /(?: with arguments: | succeeded in ).*/
const quoted = /"(?:[^"\\]|\\.)*"|(?<!\w)'(?:[^'\\]|\\.)*'/g
const innermostData = /\{[^{}]*\}|(?<=\w)\([^()]*\)/g
const maxDataDepth = 8

export function parseLogLine(line: string): LogRecord {
  const start = line.startsWith('{') ? 0 : line.indexOf('{"')
  const fields = start < 0 ? null : parseObject(line.slice(start))
  if (fields === null) return parseText(line)
  const prefix = parseText(shortened(line.slice(0, start)))
  if (dataSuffix.test(prefix.message)) return prefix
  // After a message, the object holds only its attributes. After a time or a level, it is the record.
  if (/[a-z][:=]?\s*$/.test(prefix.message))
    return { ...prefix, fields: { ...fields, ...prefix.fields } }
  const message = textOf(fields, messageKey) ?? prefix.message
  const level = prefix.level ?? levelOf(textOf(fields, levelKey) ?? mongoSeverity(fields))
  return { level, message, wording: withoutData(message), fields }
}

/** The name `s` can mean anything in another app's record. */
function mongoSeverity({ s, c, ctx }: Fields): string | null {
  const isMongo = typeof s === 'string' && typeof c === 'string' && typeof ctx === 'string'
  return isMongo && /^[DIWEF]\d?$/.test(s) ? s : null
}

function parseObject(text: string): Fields | null {
  const whole = text.endsWith('}') ? parseJson(text) : null
  const leading = whole === null && leadingFields.exec(text.slice(0, maxTextLength))?.[0]
  // A text that begins with a brace can only be an object.
  return (leading ? parseJson(`${leading.trimEnd().slice(0, -1)}}`) : whole) as Fields | null
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return null
  }
}

/** Many loggers mix plain text with logfmt's pairs. */
function parseText(line: string): LogRecord {
  const pairs: (readonly [string, unknown])[] = []
  const text = line.replaceAll(logfmtToken, (token, key: string | undefined, value: string) => {
    if (key === undefined) return token
    pairs.push([
      key,
      value.startsWith('"') ? (parseJson(value) ?? value) : value.replace(/[,;)]+$/, '')
    ])
    return ''
  })
  const rest = shortened(text.replace(dataSuffix, ''))
  const fields = Object.fromEntries(pairs)
  const words = withoutData(rest)
  const level = levelOf(firstLevelWord(words.slice(0, maxPrefixLength)) ?? textOf(fields, levelKey))
  const message =
    rest.trim() === '' ? textOf(fields, messageKey) : textOf(fields, /^(?:msg|message)$/)
  if (message === null) return { level, message: shortened(line), wording: words, fields }
  return { level, message, wording: `${words} ${withoutData(message)}`.trim(), fields }
}

function shortened(text: string): string {
  if (text.length <= 2 * maxTextLength) return text
  return text.slice(0, maxTextLength) + text.slice(-maxTextLength)
}

function withoutData(text: string): string {
  let rest = text.replace(dataSuffix, '').replaceAll(quoted, '')
  for (let depth = 0, before = ''; depth < maxDataDepth && rest !== before; depth++) {
    before = rest
    rest = rest.replaceAll(innermostData, '')
  }
  return rest
}

/** The values of the fields whose names match. */
export function valuesOf(fields: Fields, key: RegExp): readonly unknown[] {
  return Object.keys(fields)
    .filter((name) => key.test(name))
    .map((name) => fields[name])
}

function textOf(fields: Fields, key: RegExp): string | null {
  const value = valuesOf(fields, key).find(
    (one) => typeof one === 'string' || typeof one === 'number'
  )
  return value === undefined ? null : shortened(String(value))
}

function levelOf(name: string | null): Level | null {
  if (name === null) return null
  return levelNames.find(([, form]) => form.test(name))?.[0] ?? 'info'
}

function firstLevelWord(prefix: string): string | null {
  let first: RegExpExecArray | null = null
  for (const form of levelWords) {
    const found = form.exec(prefix)
    if (found !== null && found.index < (first?.index ?? Infinity)) first = found
  }
  return first?.[1] ?? null
}
