import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { repoRoot } from './paths.ts'
import { attacksPage, withTests } from './scenarios.ts'

/** Regenerates the test column of docs/internals/scenarios.md. Run it when tests change. */
writeFileSync(attacksPage, withTests(readFileSync(attacksPage, 'utf8')))
execFileSync('npm', ['run', '--silent', 'format', '--', attacksPage], { cwd: repoRoot })
