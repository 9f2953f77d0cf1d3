import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { configure, pause, resume, Test, type TestContext } from 'brittle'
import { compileLess } from '../../../lib/host/system/v8-flags.ts'
import { makeWritable } from '../remove-tree.ts'
import { failOnLeak } from './leak-check.ts'

/**
 * Entry point of a test process: `node child.js FILE`. `TEST_SEED` is the random seed, and
 * `TEST_EXIT_MS` the time allowed for exiting after the last test.
 */
const [file = ''] = process.argv.slice(2)

// Most test processes end before optimised code would pay for itself.
compileLess()
// The default timeout only catches hangs, so it allows for a heavily loaded machine.
configure({ timeout: 150_000 })
// Brittle removes a temporary folder last, and fails on the read-only release trees in it.
const { tmp } = Test.prototype
Test.prototype.tmp = async function (this: TestContext) {
  const folder = await tmp.call(this)
  this.teardown(() => makeWritable(folder), { order: Number.MAX_VALUE, force: true })
  return folder
}
// Loading fast-check takes longer than most test files do, so only its users pay for it.
if (/from ['"]fast-check['"]/.test(readFileSync(file, 'utf8'))) {
  const { configureGlobal } = await import('fast-check')
  configureGlobal({ seed: Number(process.env['TEST_SEED'] ?? 1) })
}
pause()
await import(pathToFileURL(file).href)
resume()
failOnLeak(Number(process.env['TEST_EXIT_MS'] ?? 60_000))
