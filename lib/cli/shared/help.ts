/** Generates help pages from command and flag declarations. `wrapHelp` breaks their lines. */
import { COMMON_FLAGS, type FlagSpec, type FlagTable } from './flag-spec.ts'

/** The parts of a command that its help page shows. */
export interface CommandHelp {
  /** One word or two: `pack`, `keys new`. */
  readonly name: string
  /** The arguments and required flags of each form of the command. */
  readonly synopsis?: readonly string[]
  /** Paragraphs, separated by blank lines. */
  readonly description: string
  readonly flags?: FlagTable
  /** The flags that help shows without `--all`. Defaults to all of them. */
  readonly dailyFlags?: readonly string[]
  /** The arguments of each example. Defaults to one example without arguments. */
  readonly examples?: readonly string[]
}

/** The column at which the help of a flag starts. */
const helpColumn = 27

export function commandPage(program: string, command: CommandHelp): string {
  const { synopsis = [''], description, flags = {}, examples = [''] } = command
  const sections = flagSections(flags, 'Flags')
  const line = (...words: readonly string[]): string =>
    [program, command.name, ...words].filter((word) => word !== '').join(' ')
  const forms = synopsis.map((form) => {
    const [args = '', rest = ''] = form.split(/ ?(?=\[-- )/)
    return line(args, sections.length > 0 ? '[FLAG]...' : '', rest)
  })
  const blocks = [
    `Usage: ${forms.join('\n       ')}`,
    ...description.split('\n\n').map(singleLine),
    ...sections
  ]
  if (examples.length > 0) {
    blocks.push(['Example:', ...examples.map((args) => `  $ ${line(args)}`)].join('\n'))
  }
  return `${blocks.join('\n\n')}\n`
}

/** The page without `--all`: the first form and paragraph, and the daily flags. */
export function dailyPage(program: string, command: CommandHelp): string {
  const { name, synopsis = [''], description, flags = {}, dailyFlags, examples = [''] } = command
  if (dailyFlags === undefined) return commandPage(program, command)
  const daily = dailyFlags.flatMap((flag): [string, FlagSpec][] => {
    const spec = flags[flag]
    return spec === undefined ? [] : [[flag, { ...spec, section: 'Flags' }]]
  })
  const page = commandPage(program, {
    name,
    synopsis: synopsis.slice(0, 1),
    description: description.split('\n\n')[0] ?? '',
    flags: Object.fromEntries(daily),
    examples: examples.slice(0, 1)
  })
  return `${page}\nFor the other forms and flags, run: ${program} ${name} --help --all\n`
}

/** Returns a program's overview, followed by the flags that every command takes. */
export function overviewPage(overview: string, flags: FlagTable = {}): string {
  const common = { ...flags, ...COMMON_FLAGS }
  const blocks = [overview.trimEnd(), ...flagSections(common, 'Flags of every command')]
  return `${blocks.join('\n\n')}\n`
}

/** Lists flags by section, beginning with those that have none. */
function flagSections(flags: FlagTable, defaultTitle: string): string[] {
  const sections = new Map<string, string[]>([[defaultTitle, []]])
  for (const [name, spec] of Object.entries(flags)) {
    if (spec.isHidden === true) continue
    const title = spec.section ?? defaultTitle
    sections.getOrInsert(title, []).push(flagLine(name, spec))
  }
  return [...sections]
    .filter(([, lines]) => lines.length > 0)
    .map(([title, lines]) => [`${title}:`, ...lines].join('\n'))
}

function flagLine(name: string, { type, short, value, help }: FlagSpec): string {
  const names = short === undefined ? `--${name}` : `-${short}, --${name}`
  const syntax = value === undefined ? `  ${names}` : `  ${names} ${value}`
  const text = singleLine(type === 'list' ? `${help}; repeatable` : help)
  const gap = helpColumn - syntax.length
  return `${syntax}${gap < 2 ? `\n${' '.repeat(helpColumn)}` : ' '.repeat(gap)}${text}`
}

function singleLine(text: string): string {
  return text.trim().replaceAll(/\s+/g, ' ')
}

/** A deeper indent marks a description column rather than a usage line. */
const maxUsageIndent = 20

/** A paragraph: `lead` is printed verbatim and `text` wraps with a hanging indent of `hang`. */
interface Paragraph {
  readonly isUsage: boolean
  readonly lead: string
  readonly hang: number
  text: string
}

/** Wraps a help page to `columns`. Examples are not wrapped. */
export function wrapHelp(page: string, columns: number): string {
  const paragraphs: (Paragraph | string)[] = []
  for (const line of page.trimEnd().split('\n')) {
    const last = paragraphs.at(-1)
    if (/^ *\$ |^$/.test(line)) paragraphs.push(line)
    else if (typeof last === 'object' && isContinuation(last, line)) last.text += ` ${line.trim()}`
    else paragraphs.push(parseParagraph(line))
  }
  return paragraphs
    .map((paragraph) => (typeof paragraph === 'string' ? paragraph : wrap(paragraph, columns)))
    .join('\n')
}

function parseParagraph(line: string): Paragraph {
  // Two columns, as in `  --label L      description`.
  const [lead] = /^ +\S+(?: \S+)* {2,}(?=\S)/.exec(line) ?? []
  if (lead !== undefined) {
    return { isUsage: false, lead, hang: lead.length, text: line.slice(lead.length) }
  }
  const indent = indentOf(line)
  const isUsage = line.startsWith('Usage: ') || (indent > 0 && indent < maxUsageIndent)
  const hang = isUsage ? Math.max(indent, 'Usage: '.length) + 4 : indent
  return { isUsage, lead: ' '.repeat(indent), hang, text: line.slice(indent) }
}

/** Whether `line` continues the paragraph. A heading or a line after a colon does not. */
function isContinuation({ isUsage, hang, text }: Paragraph, line: string): boolean {
  if (isUsage) return /^ +[[(]/.test(line)
  // oxlint-disable-next-line messages/no-matching -- It only wraps lines.
  return indentOf(line) === hang && !text.endsWith(':') && !/^\w+:/.test(line)
}

function indentOf(line: string): number {
  return line.length - line.trimStart().length
}

/** Breaks between words, never inside `[--label L]`. */
function wrap({ lead, hang, text }: Paragraph, columns: number): string {
  const lines: string[] = []
  let line = lead
  // oxlint-disable-next-line messages/no-matching -- It only wraps lines.
  for (const word of text.match(/\[[^\]]*\]\S*|\S+/g) ?? []) {
    const next = line.length <= lead.length ? line + word : `${line} ${word}`
    if (next.length <= columns || line.trim() === '') line = next
    else {
      lines.push(line)
      line = ' '.repeat(hang) + word
    }
  }
  return [...lines, line].join('\n')
}
