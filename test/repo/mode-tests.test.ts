/** Checks that the linter finds tests of a rollout's mode. */
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { repoRoot } from '../support/paths.ts'

const forbidden = [
  "import { isPaced as paced } from './pace-extension.ts'",
  'use(policy.plan.small)',
  'use(input.pool?.isOpen)',
  'const { small } = policy.plan',
  'const { pool: { isOpen } } = input'
]
const allowed = ['use(run.small.late)', 'use(channel.isOpen)', 'use(rules.hasStages)']

test('the linter forbids each way to test a mode', async (t) => {
  const folder = await t.tmp()
  const jsPlugins = [join(repoRoot, 'scripts/lint-modes.cjs')]
  const config = { jsPlugins, rules: { 'upswell/no-mode-tests': 'error' } }
  fs.writeFileSync(join(folder, '.oxlintrc.json'), JSON.stringify(config))
  fs.writeFileSync(join(folder, 'sample.ts'), [...forbidden, ...allowed].join('\n'))
  const argv = [join(repoRoot, 'node_modules/oxlint/bin/oxlint'), '--format=unix', 'sample.ts']
  const { stdout } = spawnSync(process.execPath, argv, { cwd: folder, encoding: 'utf8' })
  const lines = [...stdout.matchAll(/^sample.ts:(\d+):.*no-mode-tests/gm)].map(([, at]) =>
    Number(at)
  )
  t.alike(
    lines.toSorted((a, b) => a - b),
    forbidden.map((_, index) => index + 1)
  )
})
