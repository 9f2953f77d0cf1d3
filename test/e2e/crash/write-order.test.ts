// Write ordering: durable data must never refer to data that a power cut could lose.
import { open } from 'node:fs/promises'
import { basename, join } from 'node:path'
import test from 'brittle'
import { toText } from '../../../lib/core/base/bytes.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import type { EdgeLine } from '../../../lib/core/records/journal-line.ts'
import { decodeJournal } from '../../../lib/core/records/journal.ts'
import { releases } from '../../support/host/test-daemon.ts'
import { traceFiles, UnsyncedPaths } from './fs-trace.ts'
import { launchedHome, openDaemon } from '../../support/host/test-host.ts'

test('nothing is renamed before it is synced, and nothing is journaled before it is durable', async (t) => {
  const path = await launchedHome(t)
  const unsynced = new UnsyncedPaths()
  const violations: string[] = []
  let lines = 0
  let renames = 0
  const trace = traceFiles((operation) => {
    if (!operation.path.startsWith(path)) return
    if (operation.do === 'rename') {
      renames++
      for (const left of unsynced.below(operation.path, false)) {
        violations.push(`${left} was not synced when ${operation.path} was renamed`)
      }
    }
    unsynced.record(operation)
    if (operation.do !== 'write' || basename(operation.path) !== 'journal') return
    for (const line of edgesIn(operation.bytes)) {
      lines++
      violations.push(
        ...unsyncedDependencies(path, line, unsynced).map((left) => `${line.edge}: ${left}`)
      )
    }
  })
  t.teardown(() => trace.stop())
  const testDaemon = await openDaemon(t, path)
  for (const app of ['stateful1', 'stateful2'] as const) {
    await testDaemon.upgrade(app)
    await testDaemon.until(({ op, pointer }) => op === null && pointer?.release === releases[app])
  }
  t.alike([...new Set(violations)], [])
  t.comment(`${lines} edges, ${renames} renames`)
  t.ok(lines > 20 && renames > 5, 'the trace saw the writes')
})

test('the tracer detects unsynced contents and directory entries', async (t) => {
  const folder = await t.tmp()
  const unsynced = new UnsyncedPaths()
  const trace = traceFiles(
    (operation) => operation.path.startsWith(folder) && unsynced.record(operation)
  )
  t.teardown(() => trace.stop())
  const disk = realDisk()
  await disk.makeFolder(join(folder, 'made'))
  await disk.create(join(folder, 'made', 'file'), new Uint8Array(3), 0o600)
  t.alike(unsynced.below(join(folder, 'made'), false), [join(folder, 'made', 'file')], 'its name')
  await disk.syncFolder(join(folder, 'made'))
  t.alike(unsynced.below(join(folder, 'made'), false), [])
  t.alike(unsynced.below(join(folder, 'made'), true), [join(folder, 'made')])
  await disk.rename(join(folder, 'made'), join(folder, 'moved'))
  t.alike(unsynced.below(join(folder, 'moved'), true), [join(folder, 'moved')])
  await disk.syncFolder(folder)
  t.alike(unsynced.below(folder, true), [])
  const file = await open(join(folder, 'moved', 'file'), 'w')
  await file.writeFile(new Uint8Array(9))
  t.alike(
    unsynced.below(folder, true),
    [join(folder, 'moved', 'file')],
    'bytes that are not synced'
  )
  await file.close()
})

function edgesIn(bytes: Uint8Array | undefined): readonly EdgeLine[] {
  if (bytes === undefined) return []
  const { lines } = decodeJournal(new Uint8Array(bytes))
  if (lines.length === 0) throw new Error(`no journal line: ${toText(bytes).slice(0, 80)}`)
  return lines.flatMap((line) => (line.tag === 'edge' ? [line] : []))
}

/** Paths that a journal line depends on but that are not yet durable. */
function unsyncedDependencies(
  path: string,
  line: EdgeLine,
  unsynced: UnsyncedPaths
): readonly string[] {
  const { state, release, next, gen } = line
  const left: string[] = []
  const versions = join(path, 'versions')
  const isPlaced = !['idle', 'admitted', 'fetched', 'verified'].includes(state)
  if (isPlaced && release !== null) left.push(...unsynced.below(join(versions, release), true))
  const isPlanned = isPlaced && state !== 'unpacked' && release !== null
  if (isPlanned) left.push(...unsynced.below(join(versions, `${release}.run`), true))
  const named = next?.gen ?? (state === 'trial' || state === 'committed' ? gen : null)
  if (named !== null) {
    left.push(...unsynced.below(join(path, 'state', named), true))
    left.push(...unsynced.below(join(path, 'state', `${named}.meta`), true))
  }
  // The pointer must be durable during a trial and after a commit or rollback.
  if (state === 'trial' || line.edge === 18 || line.edge === 33) {
    left.push(...unsynced.below(join(path, 'current'), true))
  }
  return left
}
