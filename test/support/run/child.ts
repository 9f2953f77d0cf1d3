import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { configure, pause, resume } from 'brittle'
import { compileLess } from '../../../lib/host/system/v8-flags.ts'

/** Entry point of a test process: `node child.js FILE`, with the random seed in `TEST_SEED`. */
const [file = ''] = process.argv.slice(2)

// Most test processes end before optimised code would pay for itself.
compileLess()
// The default timeout only catches hangs, so it allows for a heavily loaded machine.
configure({ timeout: 150_000 })
// Loading fast-check takes longer than most test files do, so only its users pay for it.
if (/from ['"]fast-check['"]/.test(readFileSync(file, 'utf8'))) {
  const { configureGlobal } = await import('fast-check')
  configureGlobal({ seed: Number(process.env['TEST_SEED'] ?? 1) })
}
pause()
await import(pathToFileURL(file).href)
resume()
