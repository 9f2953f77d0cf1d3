// Every command that a message suggests exists, with its flags and its required argument.
import test from 'brittle'
import { nodeProgram } from '../../lib/cli/node/program.ts'
import { publishProgram } from '../../lib/cli/publish/program.ts'
import { createHintCompleter } from '../../lib/cli/shared/command-hints.ts'
import { COMMON_FLAGS } from '../../lib/cli/shared/flag-spec.ts'
import { repoRoot } from '../support/paths.ts'
import { readCode, sourceFiles } from '../support/sources.ts'
import { DelegatingError } from '../../lib/core/base/errors.ts'
import { runProgram } from '../../lib/cli/shared/program.ts'

/** A command is suggested after a colon or one of these words, and ends with its clause. */
const hint = /(?:: +|\b(?:see|run|with) )(ota-node|ota-publish) ((?:\$\{[^}]*\}|[^'"`;,)\n])+)/g

test('hinted commands can be parsed', (t) => {
  const programs = [nodeProgram(), publishProgram()]
  const hints = sourceFiles(`${repoRoot}/lib`).flatMap((path) => [...readCode(path).matchAll(hint)])
  t.ok(hints.length > 80, `${hints.length} hints`)
  for (const [text, name, rest = ''] of hints) {
    const { commands, aliases = {} } = programs.find((program) => program.name === name)!
    const alias = Object.keys(aliases).find((key) => rest.startsWith(key))
    const line = `${alias ? rest.replace(alias, aliases[alias]!.join(' ')) : rest} `
    const command = commands.find((one) => new RegExp(`^${one.name}[ .]`).test(line))
    if (command === undefined) {
      if (!/^(?:\$\{|help|COMMAND)/.test(line)) t.fail(`no such command: ${text}`)
      continue
    }
    const flags = { ...COMMON_FLAGS, ...command.flags }
    for (const [, flag = ''] of line.matchAll(/ --([a-z-]+)/g)) {
      if (!(flag in flags)) t.fail(`no flag --${flag}: ${text}`)
    }
    const hasArgument = /^(?:[A-Z.]|\$\{)/.test(line.slice(command.name.length + 1))
    if ((command.args?.min ?? 0) > 0 && !hasArgument) t.fail(`no argument: ${text}`)
  }
})

/** A program that takes paths, or a flag that takes one, and the rest of its command. */
const takesPaths =
  /(?:\b(?:ch(?:own|mod)|mkdir|setfacl|mount|rm|mv|cp) (?!\+x on)[-+aog]|ota-publish (?:sign|commit|release) |ota-node (?:setup|join|import) |--(?:home|config|env-file|invite) )[^;`'"\n]*/g

test('paths in hinted commands are quoted', (t) => {
  const unquoted =
    /\$\{(?!(?:escapeText\()?shell(?:Quote|Join)\()[^}]*(?:[pP]ath|[hH]ome|[fF]older|closed|\.at\b)/
  const scripts = /daemon\/systemd|host\/(?:sandbox\/jail|launcher)/
  const commands = sourceFiles(`${repoRoot}/lib`)
    .filter((path) => !scripts.test(path))
    .flatMap((path) => readCode(path).match(takesPaths) ?? [])
  t.ok(commands.length > 30, `${commands.length} commands`)
  t.alike(
    commands.filter((command) => unquoted.test(command)),
    []
  )
})

function complete(text: string, line: string, env = {}, forOthers: string[] = []): string {
  return createHintCompleter(publishProgram(), { argv: line.split(' '), env })(text, forOthers)
}

test('hints carry the home, the network and npx, unless they are for someone else', (t) => {
  const online = '--home log release site --bootstrap none --peers a --peers=b'
  t.is(
    complete('see: ota-publish nodes; or: ota-publish keys list', online),
    'see: ota-publish nodes --home log --peers a --peers b --bootstrap none; or: ota-publish keys list --home log'
  )
  const next = 'next: ota-publish release DIR'
  t.is(complete(next, 'init --bootstrap none'), next, 'init saves its addresses')
  t.is(complete(next, 'init', { npm_command: 'exec' }), 'next: npx ota-publish release DIR')
  t.is(
    complete(
      'ask ben to run: ota-publish sign r.req; then: ota-publish trust commit r.req',
      online,
      {},
      ['sign']
    ),
    'ask ben to run: ota-publish sign r.req; then: ota-publish trust commit r.req --home log --peers a --peers b --bootstrap none'
  )
  for (const [text, expected] of [
    ['ota-publish abort abcdefgh --reason "x"', 'ota-publish abort abcdefgh --home h --reason "x"'],
    ['ota-publish widen k3k3k3k3.', 'ota-publish widen k3k3k3k3 --home h.'],
    ['ota-publish release a/r.req SIG...', 'ota-publish release a/r.req SIG... --home h'],
    ['each file: ota-publish sign there.req', 'each file: ota-publish sign there.req --home h'],
    ['ota-publish sign a/b+c.req', 'ota-publish sign a/b+c.req --home h'],
    ["ota-publish sign 'a b.req'", "ota-publish sign --home h 'a b.req'"],
    ['keep ota-publish seed running.', 'keep ota-publish seed --home h running.']
  ] as const) {
    t.is(complete(text, 'log --home h'), expected)
  }
})

test('an error says which commands of its hint are for someone else', async (t) => {
  const steps = 'ben runs: ota-publish sign r.req; you run: ota-publish log'
  const error = new DelegatingError('USAGE', 'failed', { hint: steps, forOthers: ['sign'] })
  const program = publishProgram()
  const commands = program.commands.map((one) => ({ ...one, run: () => Promise.reject(error) }))
  let text = ''
  const stream = { write: (part: string) => (text += part) }
  await runProgram(
    { ...program, commands },
    {
      argv: ['log', '--home', 'h'],
      env: {},
      stdin: process.stdin,
      stdout: stream,
      stderr: stream,
      signal: new AbortController().signal
    }
  )
  t.ok(text.endsWith(`hint: ${steps} --home h\n`), text)
})
