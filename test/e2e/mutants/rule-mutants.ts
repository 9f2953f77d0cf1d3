/** Inverts a rule of the table of modes, and runs the test that must notice. */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { Rules } from '../../../lib/core/evidence/modes.ts'
import { distPath, repoRoot } from '../../support/paths.ts'
import { parseTap } from '../../support/run/tap.ts'
import type { Mutant } from './mutant.ts'
import { ruleTests } from './rule-tests.ts'

type Edit = Mutant['edits'][number]

export function isRule(name: string): name is keyof Rules {
  return Object.hasOwn(ruleTests, name)
}

/** In every rollout, the rule gets another value, which for a boolean is the opposite. */
export function inversionOf(rule: keyof Rules): Edit {
  const isJoint = rule === 'widensOnPasses' || rule === 'haltsAfterCompletion'
  const code = `{
    const others = { queue: 'stage', stage: 'half', half: 'stage', place: 'stage', 600000: 3600000, 3600000: 600000 }
    const seen = new WeakSet()
    const invert = (rules) => {
      if (!seen.has(rules)) rules.${rule} = others[rules.${rule}] ?? !rules.${rule}
      seen.add(rules)
      return rules
    }
    const asIs = { planRules, rulesOf }
    if ('${rule}' in open) [open, enrolled].forEach(invert)
    else if (${isJoint}) rulesOf = (context) => invert(asIs.rulesOf(context))
    else planRules = (...args) => invert(asIs.planRules(...args))
  }`
  const anchor = 'export function networkRules('
  return ['core/evidence/modes.js', anchor, `${code}\n${anchor}`]
}

/** Makes the rule's test the only one of its file. */
export function selectionOf(rule: keyof Rules): Edit {
  const [file, title] = ruleTests[rule]
  return [`../test/${file}.test.js`, `test('${title}`, `test.solo('${title}`]
}

function run(
  selection: Edit,
  ...faults: readonly Edit[]
): { hasStarted: boolean; passes: boolean; output: string } {
  const entry = fileURLToPath(new URL('./rule-main.js', import.meta.url))
  const env = { ...process.env, TEST_EDITS: JSON.stringify([selection, ...faults]) }
  const args = [entry, distPath(`lib/${selection[0]}`)]
  const { stdout, stderr, status } = spawnSync(process.execPath, args, {
    cwd: repoRoot,
    env,
    encoding: 'utf8'
  })
  const passes = status === 0 && parseTap(stdout, null).some((result) => result.status === 'passed')
  return { hasStarted: /^# /m.test(stdout), passes, output: stdout + stderr }
}

const passing = new Set<string>()

/** Names the rule's test if that fails only with the inverted rule, or returns null. */
export function findRuleKiller(rule: keyof Rules): string | null {
  const [selection, name] = [selectionOf(rule), ruleTests[rule].join(': ')]
  const control = passing.has(name) ? null : run(selection)
  if (control?.passes === false)
    throw new Error(`fails without a mutant: ${name}\n${control.output}`)
  passing.add(name)
  const { hasStarted, passes } = run(selection, inversionOf(rule))
  return hasStarted && !passes ? name : null
}
