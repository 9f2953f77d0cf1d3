// Statically checks the documentation's examples: commands, flags, JSON files and TypeScript.
import { readFileSync } from 'node:fs'
import test from 'brittle'
import { fromText } from '../../../lib/core/base/bytes.ts'
import { COMMON_FLAGS } from '../../../lib/cli/shared/flag-spec.ts'
import type { Program } from '../../../lib/cli/shared/program.ts'
import { nodeProgram } from '../../../lib/cli/node/program.ts'
import { publishProgram } from '../../../lib/cli/publish/program.ts'
import { decodeOtaJson } from '../../../lib/core/records/ota-json/decode.ts'
import { readPolicyFile } from '../../../lib/core/rollout/plan/read-policy-file.ts'
import { compile, install } from '../../support/types/consumer.ts'
import { readExamples } from '../../support/docs/markdown-examples.ts'
import { manualPages } from '../../support/docs/pages.ts'

const pages = manualPages()
const programs = new Map(
  [nodeProgram(), publishProgram()].map((program) => [program.name, program] as const)
)

/** Returns the problem with a documented command line, or null. */
function checkCommandLine(program: Program, line: string): string | null {
  const [first = '', second = ''] = line.split(' ')
  const aliases = Object.keys(program.aliases ?? {})
  const isNamed = (name: string): boolean =>
    program.commands.some((command) => command.name === name) || aliases.includes(name)
  const name = [`${first} ${second}`, first].find(isNamed)
  // Also accept `help`, `version` and command groups such as `keys`.
  const isGroup = program.commands.some((command) => command.name.startsWith(`${first} `))
  if (name === undefined) {
    return ['help', 'version'].includes(first) || isGroup ? null : `no command ${first}`
  }
  const command = program.commands.find((candidate) => candidate.name === name)
  if (command === undefined) return null
  const { flags = {} } = command
  const known = new Set(Object.keys({ ...flags, ...program.flags, ...COMMON_FLAGS }))
  const unknownFlag = [...line.matchAll(/ --([a-z][a-z-]*)/g)].find(
    ([, flag = '']) => !known.has(flag)
  )
  return unknownFlag === undefined ? null : `${name} has no flag --${unknownFlag[1]}`
}

test('every documented command and flag exists', (t) => {
  let checked = 0
  for (const page of pages) {
    const text = readFileSync(page, 'utf8').replaceAll('\\\n', ' ')
    for (const match of text.matchAll(/\b(ota-node|ota-publish) ([a-z][^`\n|&;]*)/g)) {
      const program = programs.get(match[1] ?? '')
      // Skip program names that appear in prose.
      const before = text.slice(text.lastIndexOf('\n', match.index) + 1, match.index)
      const isCode = /(?:^|[`$] ?|\w\$ |npx )$/.test(before)
      if (program === undefined || !isCode) continue
      checked += 1
      const problem = checkCommandLine(program, match[2] ?? '')
      if (problem !== null) t.fail(`${page}: ${match[0]}: ${problem}`)
    }
  }
  t.comment(`checked ${checked} commands on ${pages.length} pages`)
  t.ok(checked >= 80, `${checked} commands, at least 80`)
})

test('the check detects an unknown command or flag', (t) => {
  const program = publishProgram()
  t.is(checkCommandLine(program, 'frobnicate all'), 'no command frobnicate')
  t.is(checkCommandLine(program, 'pack site --colour red'), 'pack has no flag --colour')
  t.is(checkCommandLine(program, 'pack site --json'), null)
})

test('every documented ota.json and plan is valid', (t) => {
  let checked = 0
  for (const page of pages) {
    for (const part of readExamples(page)) {
      if (part.tag !== 'block' || part.language !== 'json') continue
      const value = JSON.parse(part.text) as object
      if ('ota' in value || ('name' in value && 'health' in value))
        decodeOtaJson(fromText(part.text))
      else if ('policy' in value) readPolicyFile(value, { nodes: 5_000 })
      else continue
      checked += 1
    }
  }
  t.ok(checked >= 4, `${checked} files, at least 4`)
})

test('documented code compiles against the package', async (t) => {
  const folder = await t.tmp()
  install(folder)
  let checked = 0
  for (const page of ['README.md', 'docs/library.md', 'docs/reference/library.md']) {
    for (const part of readExamples(page)) {
      if (part.tag !== 'block' || !/from 'upswell(?:\/publish)?'/.test(part.text)) continue
      const { output } = compile(
        folder,
        `declare const console: { log(...all: unknown[]): void }\n${part.text}`
      )
      t.is(output, '', `${page}: ${part.text.split('\n')[2]}`)
      checked += 1
    }
  }
  t.ok(checked >= 3, `${checked} blocks, at least 3`)
})
