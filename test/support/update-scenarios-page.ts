import { readFileSync, writeFileSync } from 'node:fs'
import { format, resolveConfig } from 'prettier'
import { attacksPage, withTests } from './scenarios.ts'

/** Regenerates the test column of docs/internals/scenarios.md. Run it when tests change. */
const page = withTests(readFileSync(attacksPage, 'utf8'))
const config = await resolveConfig(attacksPage)
writeFileSync(attacksPage, await format(page, { ...config, filepath: attacksPage }))
