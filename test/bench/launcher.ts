import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { installVersions, offlineOptions } from '../support/library/installed-folder.ts'
import { removeTree } from '../support/remove-tree.ts'
import { waitFor } from '../support/wait.ts'

/**
 * Compares the manual's launcher for a command-line tool, with no check due, with an empty Node.
 *
 *   npm run bench -- launcher
 */
const runs = 60
const root = mkdtempSync(join(tmpdir(), 'upswell-bench-'))
const folder = join(root, 'updates')
const entry = new URL('../../lib/library/updater/bundle.js', import.meta.url)
const options = { ...offlineOptions, folder, background: 'detached', intervalMs: 3_600_000 }
installVersions(folder, 'confirmed')
writeFileSync(join(root, 'empty.mjs'), '')
writeFileSync(
  join(root, 'tool.mjs'),
  `import { openUpdater } from '${entry.href}'
  const updater = await openUpdater(${JSON.stringify(options)})
  const app = await import(updater.url('main.mjs'))
  await app.start(updater)
  await updater.confirm()`
)

/** Without variables such as `NODE_EXTRA_CA_CERTS`, which would slow down the empty Node too. */
function time(script: string): number {
  const startMs = performance.now()
  const { status, stderr } = spawnSync(process.execPath, [script], { cwd: root, env: {} })
  if (status !== 0) throw new Error(String(stderr))
  return performance.now() - startMs
}

const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1]!

time('tool.mjs')
await waitFor('the first check', () => existsSync(join(folder, 'last-check.json')))
const pairs = Array.from({ length: runs }, () => [time('empty.mjs'), time('tool.mjs')] as const)
const [emptyMs, toolMs] = [median(pairs.map(([a]) => a)), median(pairs.map(([, b]) => b))]
const ratio = (toolMs - emptyMs) / emptyMs
process.stdout.write(
  `Node ${process.version}: empty ${emptyMs.toFixed(0)} ms, launcher ${toolMs.toFixed(0)} ms, which adds ${ratio.toFixed(2)} times an empty Node (target: 1)\n`
)
removeTree(root)
process.exitCode = ratio <= 1 ? 0 : 1
