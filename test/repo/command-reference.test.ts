/** Reads the command reference as a user would, and compares it with the declared flags. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { nodeProgram } from '../../lib/cli/node/program.ts'
import { publishProgram } from '../../lib/cli/publish/program.ts'

const programs = [nodeProgram(), publishProgram()]
const page = readFileSync('docs/reference/commands.md', 'utf8')
const oneLine = (text: string): string => text.trim().replaceAll(/\s+/g, ' ')
const anchorOf = (heading: string): string => heading.toLowerCase().replaceAll(' ', '-')

const sections = [...page.matchAll(/^### (.+)\n([\s\S]*?)(?=^##|(?![\s\S]))/gm)].map(
  ([, heading = '', text = '']) => ({
    anchor: anchorOf(heading),
    entries: [...text.matchAll(/^ {2}-.*(?:\n {20,}.*)*/gm)].map(([entry]) => oneLine(entry)),
    links: [...text.matchAll(/\]\(#(.+?)\)/g)].map(([, link = '']) => link)
  })
)

/** The entries under a heading, and under those that it links to. */
function entriesFrom(anchor: string): readonly string[] {
  const { entries, links } = sections.find((section) => section.anchor === anchor)!
  return [...entries, ...links.flatMap(entriesFrom)]
}

test("a command's section and its links lead to each of its flags, and to no other", (t) => {
  for (const program of programs) {
    for (const { name, flags = {} } of program.commands) {
      const declared = Object.entries(flags)
        .filter(([, { isHidden }]) => isHidden !== true)
        .map(([flag, { short, value = '', help, type }]) => {
          const names = short === undefined ? `--${flag}` : `-${short}, --${flag}`
          return oneLine(`${names} ${value} ${help}${type === 'list' ? '; repeatable' : ''}`)
        })
      const found = entriesFrom(anchorOf(`${program.name} ${name}`))
      t.alike(found.toSorted(), declared.toSorted(), `${program.name} ${name}`)
    }
  }
})

test('each group has a heading of its own, and serves several commands', (t) => {
  const anchors = sections.map(({ anchor }) => anchor)
  t.is(new Set(anchors).size, anchors.length)
  const links = sections.flatMap((section) => section.links)
  const groups = anchors.filter((anchor) => anchor.endsWith('-flags'))
  t.ok(groups.length > 0)
  t.alike(
    groups.filter((group) => links.filter((link) => link === group).length < 2),
    []
  )
})

test('no two commands print the same group of flags', (t) => {
  const smallestGroup = 3
  const commands = sections.filter(({ anchor }) => anchor.startsWith('ota-'))
  const repeated = commands.flatMap((one, index) =>
    commands.slice(index + 1).flatMap((other) => {
      const common = one.entries.filter((entry) => other.entries.includes(entry))
      return common.length < smallestGroup ? [] : `${one.anchor} and ${other.anchor}`
    })
  )
  t.alike(repeated, [], 'otherwise add a group in scripts/command-reference.ts')
})
