import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createRequire, enableCompileCache } from 'node:module'
import { resolve } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { configure, pause, resume, Test, type TestContext } from 'brittle'
import { compileLess } from '../../../lib/host/system/v8-flags.ts'
import { makeWritable } from '../remove-tree.ts'
import { failOnLeak, runnerKey } from './leak-check.ts'
import { nextFileMark } from './tap.ts'

/**
 * Entry point of a test process: `node child.js FILE...`. `TEST_SEED` is the random seed, and
 * `TEST_EXIT_MS` the time allowed for closing everything after a file's last test. `TEST_SLOWNESS`
 * multiplies the tests' timeouts.
 */
const files = process.argv.slice(2)

// Most test processes end before optimised code would pay for itself.
compileLess()
// Hundreds of processes load the same modules.
enableCompileCache(resolve('build/compile-cache'))
// Brittle removes a temporary folder last, and fails on the read-only release trees in it.
const { tmp } = Test.prototype
Test.prototype.tmp = async function (this: TestContext) {
  const folder = await tmp.call(this)
  this.teardown(() => makeWritable(folder), { order: Number.MAX_VALUE, force: true })
  return folder
}

const timeout = Reflect.get(Test.prototype, '_timeout') as (ms: number) => void
Reflect.set(Test.prototype, '_timeout', function (this: TestContext, ms: number) {
  timeout.call(this, ms * Number(process.env['TEST_SLOWNESS'] ?? 1))
})

/** `require` reads a thousand modules in a fifth less time than `import`, but it cannot await. */
async function load(file: string): Promise<void> {
  try {
    createRequire(import.meta.url)(resolve(file))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_REQUIRE_ASYNC_MODULE') throw error
    await import(pathToFileURL(file).href)
  }
}

/** Returns once the file has left nothing running, which is when brittle prints its summary. */
async function runTests(file: string): Promise<void> {
  Reflect.deleteProperty(globalThis, runnerKey)
  // The default timeout only catches hangs, so it allows for a heavily loaded machine.
  configure({ timeout: 150_000 })
  // Loading fast-check takes longer than most test files do, so only its users pay for it.
  if (/from ['"]fast-check['"]/.test(readFileSync(file, 'utf8'))) {
    const { configureGlobal } = await import('fast-check')
    configureGlobal({ seed: Number(process.env['TEST_SEED'] ?? 1) })
  }
  pause()
  await load(file)
  resume()
  const leakCheck = failOnLeak(Number(process.env['TEST_EXIT_MS'] ?? 60_000))
  await once(process, 'beforeExit')
  // Brittle reports a test that never ended as an unhandled rejection.
  await setImmediate()
  clearInterval(leakCheck)
}

/** Of this process and of its children that have ended. Only Linux reports the children's. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  const stat = process.platform === 'linux' ? readFileSync('/proc/self/stat', 'utf8') : ''
  // `cutime` and `cstime` in proc(5), in hundredths of a second.
  const childTicks = stat.slice(stat.lastIndexOf(')')).split(' ').slice(14, 16)
  return childTicks.reduce((sum, ticks) => sum + Number(ticks) / 100, (user + system) / 1e6)
}

for (const [index, file] of files.entries()) {
  // The files after a failure get a new process.
  if (process.exitCode) break
  if (index > 0) process.stdout.write(`\n${nextFileMark} ${process.uptime()} ${cpuSeconds()}\n`)
  await runTests(file)
}
