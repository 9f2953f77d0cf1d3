import { execFileSync, type ExecFileSyncOptionsWithStringEncoding } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'

/**
 * `npm run test:encoder [-- 22 24]` checks that other Node versions, fetched from npm, encode
 * identically. Exits with 1 on a difference, since that version could not rebuild tree cores.
 */
const versions = process.argv.length > 2 ? process.argv.slice(2) : ['20', '22', '24']
const here = fileURLToPath(new URL('./print-encoding.js', import.meta.url))
const recorded = readFileSync('fixtures/encoder/encoder-1.json', 'utf8')

const quiet: ExecFileSyncOptionsWithStringEncoding = {
  encoding: 'utf8',
  stdio: ['ignore', 'pipe', 'ignore']
}

/** Path of that Node version's binary, or null if unavailable. */
function findNode(version: string): string | null {
  const args = ['-y', `node@${version}`, '-p', 'process.execPath']
  try {
    return execFileSync('npx', args, { ...quiet, cwd: tmpdir() }).trim()
  } catch {
    return null
  }
}

function checkVersion(version: string): string {
  const node = findNode(version)
  if (node === null) return `Node ${version} is not available from npm`
  const expression = 'process.version + ", brotli " + process.versions.brotli'
  const name = execFileSync(node, ['-p', expression], quiet).trim()
  const isSame = execFileSync(node, [here], { encoding: 'utf8' }) === recorded
  if (!isSame) process.exitCode = 1
  return `Node ${name}: ${isSame ? 'the same bytes' : 'OTHER BYTES'}`
}

for (const version of versions) process.stdout.write(`${checkVersion(version)}\n`)
