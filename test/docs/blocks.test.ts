// What the pages show without running it: commands and flags there are, files that are valid, code
// that compiles against the package.
import { readdirSync, readFileSync } from 'node:fs'
import test from 'brittle'
import { fromText } from '../../lib/base/bytes.ts'
import { COMMON } from '../../lib/cli/frame/flags.ts'
import type { Program } from '../../lib/cli/frame/program.ts'
import { nodeProgram } from '../../lib/cli/node/table.ts'
import { publishProgram } from '../../lib/cli/publish/table.ts'
import { decodeOtaJson } from '../../lib/records/ota-json/decode.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { compile, install } from '../types/consumer.ts'
import { readPage } from './page.ts'

const pages = ['README.md', 'SECURITY.md', ...readdirSync('docs').map((name) => `docs/${name}`)]
const programs = new Map(
  [nodeProgram(), publishProgram()].map((program) => [program.name, program] as const)
)

/** What is wrong with a command line of a page, or null. */
function faultOf(program: Program, line: string): string | null {
  const [first = '', second = ''] = line.split(' ')
  const aliases = Object.keys(program.aliases ?? {})
  const isNamed = (name: string): boolean =>
    program.commands.some((one) => one.name === name) || aliases.includes(name)
  const name = [`${first} ${second}`, first].find(isNamed)
  // `help`, `version`, and a family of commands that is named as one: `keys`, `quarantine`.
  const isFamily = program.commands.some((one) => one.name.startsWith(`${first} `))
  if (name === undefined) {
    return ['help', 'version'].includes(first) || isFamily ? null : `no command ${first}`
  }
  const flags = program.commands.find((one) => one.name === name)?.flags
  if (flags === undefined) return null
  const known = new Set([...Object.keys(flags), ...Object.keys(COMMON)])
  const strange = [...line.matchAll(/ --([a-z][a-z-]*)/g)].find(([, flag = '']) => !known.has(flag))
  return strange === undefined ? null : `${name} has no flag --${strange[1]}`
}

test('every command and flag that a page names is there', (t) => {
  let looked = 0
  for (const page of pages) {
    const text = readFileSync(page, 'utf8').replaceAll('\\\n', ' ')
    for (const match of text.matchAll(/\b(ota-node|ota-publish) ([a-z][^`\n|&;]*)/g)) {
      const program = programs.get(match[1] ?? '')
      // Prose goes on after the name of a program; a command stands in code.
      const before = text.slice(text.lastIndexOf('\n', match.index) + 1, match.index)
      const isCode = /(?:^|[`$] ?|\w\$ |npx )$/.test(before)
      if (program === undefined || !isCode) continue
      looked += 1
      const fault = faultOf(program, match[2] ?? '')
      if (fault !== null) t.fail(`${page}: ${match[0]}: ${fault}`)
    }
  }
  t.comment(`checked ${looked} commands on ${pages.length} pages`)
  t.ok(looked >= 80, `${looked} commands, at least 80`)
})

test('the guard sees a command and a flag that there is not', (t) => {
  const program = publishProgram()
  t.is(faultOf(program, 'frobnicate all'), 'no command frobnicate')
  t.is(faultOf(program, 'pack site --colour red'), 'pack has no flag --colour')
  t.is(faultOf(program, 'pack site --json'), null)
})

test('every ota.json and every plan on a page is valid', (t) => {
  let looked = 0
  for (const page of pages) {
    for (const part of readPage(page)) {
      if (part.tag !== 'block' || part.language !== 'json') continue
      const value = JSON.parse(part.text) as object
      if ('ota' in value) decodeOtaJson(fromText(part.text))
      else if ('policy' in value) readPolicyFile(value, { nodes: 5_000 })
      else continue
      looked += 1
    }
  }
  t.ok(looked >= 4, `${looked} files, at least 4`)
})

test('the code of the pages compiles against the package', async (t) => {
  const folder = await t.tmp()
  install(folder)
  let looked = 0
  for (const page of ['README.md', 'docs/embed.md']) {
    for (const part of readPage(page)) {
      if (part.tag !== 'block' || !part.text.includes("from 'upswell'")) continue
      const { output } = compile(
        folder,
        `declare const console: { log(...all: unknown[]): void }\n${part.text}`
      )
      t.is(output, '', `${page}: ${part.text.split('\n')[2]}`)
      looked += 1
    }
  }
  t.ok(looked >= 3, `${looked} blocks, at least 3`)
})
