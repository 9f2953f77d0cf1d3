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
    sections.set(title, [...(sections.get(title) ?? []), flagLine(name, spec)])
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
