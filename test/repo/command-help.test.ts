/** Compares the declared commands and flags with their help, the manual and the handlers. */
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { nodeProgram } from '../../lib/cli/node/program.ts'
import { publishProgram } from '../../lib/cli/publish/program.ts'
import { COMMON_FLAGS } from '../../lib/cli/shared/flag-spec.ts'
import { commandPage, dailyPage, wrapHelp } from '../../lib/cli/shared/help.ts'
import type { Program } from '../../lib/cli/shared/program.ts'
import { manualPages } from '../support/docs/pages.ts'
import { readCode, sourceFiles } from '../support/sources.ts'

const programs = [nodeProgram(), publishProgram()]
const declared = new Set([
  ...Object.keys(COMMON_FLAGS),
  ...programs.flatMap(({ commands }) => commands.flatMap(({ flags = {} }) => Object.keys(flags)))
])

function flagsIn(text: string): readonly string[] {
  return [...text.matchAll(/(?<![\w-])--([a-z][a-z-]*)/g)].map(([, name = '']) => name)
}

/** `daemon` is internal, and the overview mentions `version` apart from the others. */
function publicCommands({ commands }: Program): readonly string[] {
  return commands.map(({ name }) => name).filter((name) => !['daemon', 'version'].includes(name))
}

test('the overview names every command', (t) => {
  for (const program of programs) {
    const words = new Set(program.overview.split(/[\s,;]+/))
    const missing = publicCommands(program).filter((name) =>
      name.split(' ').some((word) => !words.has(word))
    )
    t.alike(missing, [], program.name)
  }
})

test('the first help page fits on one screen and has the daily commands', (t) => {
  const daily = ['setup status logs', 'init release status nodes rollback revoke']
  for (const [index, { summary = '' }] of programs.entries()) {
    t.ok(wrapHelp(summary, 80).split('\n').length <= 23)
    for (const name of daily[index]!.split(' ')) t.ok(summary.includes(`\n  ${name} `), name)
  }
})

test('a help page lists every flag of its command, and uses no other', (t) => {
  for (const program of programs) {
    for (const command of program.commands) {
      const { name, flags = {}, synopsis = [], examples = [] } = command
      const page = commandPage(program.name, command)
      const listed = [...page.matchAll(/^ {2}(?:-\w, )?--([a-z-]+)/gm)].map(([, flag = '']) => flag)
      const visible = Object.keys(flags).filter((flag) => flags[flag]?.isHidden !== true)
      t.alike(listed.toSorted(), visible.toSorted(), name)
      const used = flagsIn([...synopsis, ...examples].join(' '))
      t.alike(
        used.filter((flag) => !(flag in flags) && !(flag in COMMON_FLAGS)),
        [],
        name
      )
      t.alike(
        flagsIn(page).filter((flag) => !declared.has(flag)),
        [],
        name
      )
    }
  }
})

test('a daily help page fits on one screen, and leads to the other flags', (t) => {
  const shortened = programs[1]!.commands.filter(({ dailyFlags }) => dailyFlags !== undefined)
  t.ok(shortened.some(({ name }) => name === 'release'))
  for (const command of shortened) {
    const page = dailyPage('ota-publish', command)
    const listed = [...page.matchAll(/^ {2}(?:-\w, )?--([a-z-]+)/gm)].map(([, flag]) => flag)
    t.alike(listed, command.dailyFlags, command.name)
    t.ok(page.endsWith(`ota-publish ${command.name} --help --all\n`))
    t.ok(wrapHelp(page, 100).split('\n').length <= 30, command.name)
  }
})

test('every declared flag is read', (t) => {
  const code = sourceFiles('lib/cli').map(readCode).join('\n')
  t.alike(
    [...declared].filter((flag) => !new RegExp(`[([ ]'(?:--)?${flag}'[,)\\]]`).test(code)),
    []
  )
})

test('every flag that the manual names on its own is declared', (t) => {
  // These pages also describe the flags of test scripts, benchmarks and released apps.
  const pages = manualPages().filter((page) => !/CONTRIBUTING|benchmarks|release-inputs/.test(page))
  const named = pages.flatMap((page) =>
    [...readFileSync(page, 'utf8').matchAll(/`(--[a-z][^`\n(]*)[`(]/g)].flatMap(([, span = '']) =>
      flagsIn(span)
    )
  )
  t.ok(named.length >= 50, `${named.length} flags`)
  t.alike(
    named.filter((flag) => !declared.has(flag)),
    []
  )
})

test('help texts that are joined keep a break between their sentences', (t) => {
  const joined = programs
    .flatMap(({ commands }) => commands)
    .filter(({ description }) => /[a-z]\.[A-Z][a-z]+ /.test(description))
  t.alike(
    joined.map(({ name }) => name),
    []
  )
})
