/** Every command and setting of the product is an event in the histories, or has a reason to be none. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { nodeProgram } from '../../../lib/cli/node/program.ts'
import { publishProgram } from '../../../lib/cli/publish/program.ts'
import type { Program } from '../../../lib/cli/shared/program.ts'
import { knownKeys } from '../../../lib/host/config/schema.ts'
import * as tables from '../../support/histories/inputs/coverage.ts'
import { drawInputHistory } from '../../support/histories/inputs/input-history.ts'
import { libraryEvents } from '../../support/histories/inputs/library-events.ts'
import { operatorEvents } from '../../support/histories/inputs/operator-events.ts'
import { signerEvents } from '../../support/histories/inputs/signer-events.ts'
import { repoRoot } from '../../support/paths.ts'

const advice = 'test/support/histories/inputs/coverage.ts gives each an event or a reason'
const entries = Object.values(tables).flatMap((table) => Object.values<tables.Coverage>(table))

/** The commands, and the flags of those that control a rollout, unless the flag is shared. */
function inputsOf({ commands }: Program, controls: string, shared = {}): string[] {
  return commands.flatMap(({ name, flags = {} }) => {
    const own = controls.split(', ').includes(name) ? Object.keys(flags) : []
    return [name, ...own.filter((flag) => !(flag in shared)).map((flag) => `${name} --${flag}`)]
  })
}

function differences(inputs: readonly string[], table: object) {
  return {
    uncovered: inputs.filter((input) => !(input in table)),
    unknown: Object.keys(table).filter((input) => !inputs.includes(input))
  }
}

const none = { uncovered: [], unknown: [] }

test('the commands of ota-node are covered', (t) => {
  const controls =
    'hold, apply, vote, rollback, restart, quit, gc, quarantine clear, pin, skip, keep'
  t.alike(differences(inputsOf(nodeProgram(), controls), tables.nodeCommands), none, advice)
})

test('the commands of ota-publish are covered', (t) => {
  const controls = 'pause, abort, resume, retire, widen, brake'
  const inputs = inputsOf(publishProgram(), controls, tables.signerFlags)
  t.alike(differences(inputs, tables.signerCommands), none, advice)
})

test('the settings of a node are covered', (t) => {
  const settings = Object.entries(knownKeys).flatMap(([section, keys]) =>
    section === ''
      ? keys.filter((key) => !(key in knownKeys))
      : keys.map((key) => `${section}.${key}`)
  )
  t.alike(differences(settings, tables.nodeSettings), none, advice)
})

// The compiler compares the tables of the library with its types.

test('each event that the tables name is drawn, for members and for followers', (t) => {
  const drawn = new Set(
    Array.from({ length: 1_000 }, (_, index) => drawInputHistory(index + 1).steps)
      .flat()
      .flatMap((step) =>
        step.tag === 'input' ? [step.event, `${step.event} ${step.on}`] : [step.tag]
      )
  )
  const named = entries.flatMap((entry) => ('events' in entry ? entry.events : []))
  const onMachines = Object.keys({ ...operatorEvents, ...libraryEvents })
  const wanted = [
    ...named,
    ...Object.keys(signerEvents),
    ...onMachines.flatMap((event) => [`${event} member`, `${event} follower`])
  ]
  t.alike(
    wanted.filter((event) => !drawn.has(event)),
    []
  )
})

test('each event of another search is in its file, and each reason is a sentence', (t) => {
  const wrong = entries.filter((entry) => {
    if ('reason' in entry) return !/^[A-Z].{15,}\.$/.test(entry.reason)
    if ('events' in entry) return entry.events.length === 0
    return !readFileSync(join(repoRoot, 'test/support', entry.file), 'utf8').includes(entry.event)
  })
  t.alike(wrong, [])
})
