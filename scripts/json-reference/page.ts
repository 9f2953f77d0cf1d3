/** Generates the reference of the commands' `--json` output from the types of what they print. */
import { readdirSync } from 'node:fs'
import { nodeProgram } from '../../lib/cli/node/program.ts'
import { publishProgram } from '../../lib/cli/publish/program.ts'
import { block, code, type Row } from '../markdown.ts'
import { LineFinder, type Line } from './lines.ts'
import { withProject } from './program.ts'
import { isOpaque, keyOf, ShapeWriter, spreadOf, unionOf, type Shape } from './shapes.ts'

const introduction = [
  `With \`--json\`, a command prints one JSON object on each line of its standard output. Each line has a
\`tag\` and \`data\`. Skip the tags and fields that you do not know, since later versions add more. Sentences,
such as \`message\` and \`text\`, may be reworded. Ids and keys are z-base-32 text. Fields that end in \`Ms\`
are durations in milliseconds, or times in milliseconds since 1970.`,
  'The last line has the tag `final`, and these fields beside `data`:',
  block(
    'text',
    `ok: boolean
code: string | null   // an error code; null after a success or a signal
exit: number
message: string
hint: string | null`
  ),
  `The error codes are in docs/reference/exit-codes.md. After an error, the line's \`data\` may have the error's facts instead of the fields below. Any command may print
\`warning\` with \`{ text }\`, \`usage\` with \`{ text }\` for \`--help\`, and \`version\` with \`{ version }\`. If
\`ota-node status\` shows several nodes, \`service\` with \`{ name, home }\` precedes each, and \`error\` with
\`{ name, code, message }\` stands for one that does not answer.`,
  `Below is the \`data\` of the lines that each command may print, in TypeScript's notation. Names in capitals
are defined under [Types](#types).`
]

/** The shapes of a command's lines, by tag. */
type Lines = ReadonlyMap<string, Shape>

function linesByTag(command: string, all: readonly Line[]): Lines {
  // A line without data is printed only as text. Opaque data is passed on from another line.
  const lines = all.filter(({ shape }) => keyOf(shape) !== '{}' && !isOpaque(shape))
  const shapeOf = (kind: Line['kind']): Shape =>
    unionOf(lines.filter((line) => line.kind === kind).map(({ shape }) => shape))
  const ownTag = command.replace(' ', '-')
  const shapes = new Map<string, readonly Shape[]>()
  for (const { kind, tags, shape } of lines) {
    if (kind !== 'printed' && kind !== 'decision') continue
    const whole = kind === 'printed' ? shape : spreadOf(shape, shapeOf('addition'))
    const own = kind === 'printed' ? command : ownTag
    const chosen = tags.length === 0 || tags.includes(own) ? [own] : tags
    for (const tag of chosen) shapes.set(tag, [...(shapes.get(tag) ?? []), whole])
  }
  const final = spreadOf(shapeOf('decision'), shapeOf('returned'))
  if (keyOf(final) !== '{}') shapes.set('final', [final])
  return new Map([...shapes].map(([tag, forms]) => [tag, unionOf(forms)]))
}

/** The lines of every command, by its full name. Throws if the definition of one is not found. */
function findLines(folder: string): ReadonlyMap<string, Lines> {
  const programs = { node: nodeProgram(), publish: publishProgram() }
  const roots = Object.keys(programs).map((name) => `${folder}/${name}/program.ts`)
  return withProject(roots, (project) => {
    const finder = new LineFinder(project, folder)
    const entries = Object.entries(programs).flatMap(([part, program]) => {
      const definitions = `${folder}/${part}/definitions`
      const found = finder.commandsIn(readdirSync(definitions).map((n) => `${definitions}/${n}`))
      const names = program.commands.map(({ name }) => name).filter((name) => name !== 'version')
      return names.map((name) => {
        const lines = found.get(name)
        if (lines === undefined) throw new Error(`${program.name} ${name} was not found`)
        return [`${program.name} ${name}`, linesByTag(name, lines)] as const
      })
    })
    return new Map(entries)
  })
}

const lineKey = (tag: string, shape: Shape): string => `${tag} ${keyOf(shape)}`
const linkTo = (command: string): string => `#${command.replaceAll(' ', '-')}`

export function jsonReference(folder: string): Row {
  const commands = findLines(folder)
  const all = [...commands.values()].flatMap((lines) => [...lines])
  const distinct = new Map(all.map((line) => [keyOf(line[1]), line]))
  const writer = new ShapeWriter([...distinct.values()])
  /** A line is written out for the first command that prints it. */
  const shownBy = new Map<string, string>()
  const sections = [...commands].flatMap(([command, lines]) => {
    const own: string[] = []
    const shared: string[] = []
    for (const [tag, shape] of lines) {
      const [twin] =
        [...lines].find(([other, one]) => other !== tag && keyOf(one) === keyOf(shape)) ?? []
      const first = shownBy.get(lineKey(tag, shape))
      if (tag === 'final' && twin !== undefined) own.push(`final: the same as ${twin}`)
      else if (first !== undefined) shared.push(`[${code(tag)}](${linkTo(first)})`)
      else {
        own.push(`${tag}: ${writer.write(shape)}`)
        shownBy.set(lineKey(tag, shape), command)
      }
    }
    if (lines.size === 0) return [`### ${command}`, 'It prints no data.']
    return [
      `### ${command}`,
      own.length === 0 ? '' : block('text', own.join('\n')),
      shared.length === 0 ? '' : `As for other commands: ${shared.join(', ')}.`
    ]
  })
  const types = block('text', writer.definitions().join('\n\n'))
  return [...introduction, '## Commands', ...sections, '## Types', types]
}
