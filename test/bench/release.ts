/**
 * Measures the CPU time of `release` against zstd, and its download sizes against b684761.
 *
 *   npm run bench:release [-- PROGRAM...] [--files N] [--bin DIR]
 *
 * A PROGRAM is one of the names below, `files` for a generated tree and its install on a node, or
 * two versions such as `deb:redis-tools@OLD..NEW` or `conda:etcd@OLD..NEW`. `--bin` measures the
 * commands of another build. Needs Linux and zstd.
 */
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { realDisk } from '../../lib/host/system/disk.ts'
import { readFlags } from '../support/flags.ts'
import { downloadPair } from './delta/download.ts'
import { pairsFor } from './delta/release-pairs.ts'
import { table } from './delta/report.ts'
import { writeLargeTree } from './large/generate-tree.ts'
import { Workspace, type Sizes } from './release/workspace.ts'

/**
 * No setting was chosen with these programs; that was done with esbuild, lightningcss, rollup, libssl,
 * Node, vite, npm, date-fns and typescript. `before` is what b684761 makes of the newer version.
 */
const programs: Readonly<Record<string, { readonly spec: string; readonly before: Sizes | null }>> =
  {
    rclone: { spec: 'conda:rclone@1.73.1..1.73.3', before: null },
    mariadb: {
      spec: 'deb:mariadb-server-core@1:10.11.18-0+deb12u1..1:10.11.19-0+deb12u1',
      before: null
    },
    wordpress: {
      spec: 'deb:wordpress@6.1.9+dfsg1-0+deb12u1..6.1.17+dfsg1-0+deb12u1',
      before: { firstBytes: 8_353_644, updateBytes: 23_700 }
    }
  }
const targets = { first: 4, line: 1.5, rebuilt: 0.5, update: 1.05, firstDownload: 1.2 }
const tarZstd = 'tar -cf - site | zstd -q -9 --long=27 >/dev/null'

const { values, positionals } = readFlags({
  allowPositionals: true,
  options: {
    files: { type: 'string', default: '50000' },
    bin: { type: 'string', default: fileURLToPath(new URL('../../bin', import.meta.url)) }
  }
})

type Row = readonly string[]

function show(value: number): string {
  return value.toLocaleString('en', { maximumFractionDigits: 1 })
}

/** Compares CPU seconds or bytes. */
function row(what: string, ours: number, peer: number, target: number): Row {
  const verdict = ours <= target * peer ? 'met' : 'missed'
  return [what, show(ours), show(peer), (ours / peer).toFixed(2), `${target} ${verdict}`]
}

async function firstAndLine(work: Workspace): Promise<readonly Row[]> {
  const zstd = await work.cpuOf(tarZstd)
  const first = row('first / tar | zstd -9', await work.release(), zstd, targets.first)
  work.changeLine()
  return [first, row('one line / tar | zstd -9', await work.release(), zstd, targets.line)]
}

async function measureProgram(work: Workspace, name: string): Promise<readonly Row[]> {
  const { spec, before } = programs[name] ?? { spec: name, before: null }
  const [pair] = pairsFor([spec], false)
  const trees = pair === undefined ? null : await downloadPair(pair)
  if (trees?.tag !== 'here') throw new Error(`cannot download ${spec}: ${trees?.why}`)
  await work.setProgram(trees.old)
  const rows = [...(await firstAndLine(work))]
  await work.cpuOf('tar --sort=name -cf old.tar site')
  await work.setProgram(trees.now)
  await work.cpuOf('tar --sort=name -cf new.tar site')
  const zstd = await work.cpuOf('zstd -qq -19 --patch-from old.tar new.tar -o new.zst')
  rows.push(row('new version / zstd -19 --patch-from', await work.release(), zstd, targets.rebuilt))
  const { firstBytes, updateBytes } = await work.sizes()
  const update = before?.updateBytes ?? Number.NaN
  return [
    ...rows,
    row('patch bytes / b684761', updateBytes ?? Number.NaN, update, targets.update),
    row(
      'first download / b684761',
      firstBytes,
      before?.firstBytes ?? Number.NaN,
      targets.firstDownload
    )
  ].map((cells) => (cells[2] === 'NaN' ? cells.slice(0, 2) : cells))
}

/** About 2 kB a file. The node's time includes its start, and rebuilding the core to seed it. */
async function measureFiles(work: Workspace, folder: string): Promise<readonly Row[]> {
  // Leaves room for the server, so that every version of Upswell accepts 50,000.
  const files = Number(values.files) - 10
  await writeLargeTree(`${folder}/site/program`, { seed: '1', files, version: 1, scale: 1 / 15 })
  const rows = await firstAndLine(work)
  const node = work.startNode()
  const first = await work.installed(node, '')
  work.changeLine()
  await work.release()
  const next = await work.installed(node, first.current)
  return [
    ...rows,
    ['node: first install', first.cpuS.toFixed(1)],
    ['node: update of one line', (next.cpuS - first.cpuS).toFixed(1)]
  ]
}

for (const name of positionals.length > 0 ? positionals : [...Object.keys(programs), 'files']) {
  const folder = await mkdtemp(join(tmpdir(), 'upswell-bench-release-'))
  const work = new Workspace(folder, resolve(values.bin))
  try {
    await work.init()
    const rows = await (name === 'files' ? measureFiles(work, folder) : measureProgram(work, name))
    const head = [`${name}, in CPU seconds or bytes`, 'upswell', 'peer', 'ratio', 'target']
    process.stdout.write(`${table(head, rows)}\n\n`)
  } finally {
    await work.close()
  }
  await realDisk().remove(folder)
}
