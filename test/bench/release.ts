/**
 * Measures the CPU time of `release` against zstd, and its download sizes against b684761.
 *
 *   npm run bench -- release [-- PROGRAM...] [--rows LIST] [--files N] [--bin DIR]
 *
 * A PROGRAM is one of the names below, `files` for a generated tree and its install on a node,
 * `image` for a generated image of 450 MB (needs umoci), or
 * two versions such as `deb:redis-tools@OLD..NEW` or `conda:etcd@OLD..NEW`. `--bin` measures the
 * commands of another build. `--rows` selects from `first`, `line`, `sizes`, `install` and `version`,
 * whose peer takes minutes. Needs Linux and zstd.
 */
import { renameSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { realDisk } from '../../lib/host/system/disk.ts'
import { readFlags } from '../support/flags.ts'
import { addLayer, configure, createLayout, writeFiles } from '../support/host/images/layout.ts'
import { imageOtaJson } from '../support/host/images/synthetic.ts'
import { downloadPair } from './delta/download.ts'
import { pairsFor } from './delta/release-pairs.ts'
import { table } from './delta/report.ts'
import { writeLargeTree } from './large/generate-tree.ts'
import { Workspace, type Sizes } from './release/workspace.ts'

/**
 * Settings were chosen with WordPress, esbuild, lightningcss, rollup, libssl, Node, vite, npm, date-fns
 * and typescript, and with no other program here. `before` is what b684761 makes of the newer version.
 */
const programs: Readonly<Record<string, { readonly spec: string; readonly before: Sizes | null }>> =
  {
    rclone: { spec: 'conda:rclone@1.73.1..1.73.3', before: null },
    mariadb: {
      spec: 'deb:mariadb-server-core@1:10.11.18-0+deb12u1..1:10.11.19-0+deb12u1',
      before: null
    },
    rt: { spec: 'deb:request-tracker5@5.0.3+dfsg-3~deb12u6..5.0.3+dfsg-3~deb12u7', before: null },
    wordpress: {
      spec: 'deb:wordpress@6.1.9+dfsg1-0+deb12u1..6.1.17+dfsg1-0+deb12u1',
      before: { firstBytes: 8_353_644, updateBytes: 23_700 }
    }
  }
const targets = {
  first: 3,
  line: 1,
  image: 0.3,
  node: 2,
  rebuilt: 0.5,
  update: 1.05,
  firstDownload: 1.2
}
const allRows = ['first', 'line', 'version', 'sizes', 'install']
const tarZstd = 'tar -cf - site | zstd -q -9 --long=27 >/dev/null'
const linkAndHash = 'cp -al site linked && find linked -type f -exec sha256sum {} + >/dev/null'

const { values, positionals } = readFlags({
  allowPositionals: true,
  options: {
    rows: { type: 'string', default: allRows.join() },
    files: { type: 'string', default: '50000' },
    bin: { type: 'string', default: fileURLToPath(new URL('../../bin', import.meta.url)) }
  }
})
const wanted = new Set(values.rows.split(','))
const unknown = [...wanted].find((name) => !allRows.includes(name))
if (unknown !== undefined) throw new Error(`--rows: "${unknown}" is none of ${allRows.join(', ')}`)

type Row = readonly string[]

function show(value: number): string {
  return value.toLocaleString('en', { maximumFractionDigits: 2 })
}

/** Compares CPU seconds or bytes. */
function row(what: string, ours: number, peer: number | null, target: number): Row {
  if (peer === null) return [what, show(ours)]
  const verdict = ours <= target * peer ? 'met' : 'missed'
  return [what, show(ours), show(peer), (ours / peer).toFixed(2), `${target} ${verdict}`]
}

/** Reports a step as it starts and ends, since some take minutes. */
async function step(what: string, run: () => Promise<number>): Promise<number> {
  const startMs = performance.now()
  process.stderr.write(`${what}: `)
  const cpuS = await run()
  process.stderr.write(`${show(cpuS)} CPU s in ${show((performance.now() - startMs) / 1_000)} s\n`)
  return cpuS
}

/** Always makes the first release, on which the other rows build. */
async function firstAndLine(work: Workspace): Promise<readonly Row[]> {
  const zstd = await step('tar | zstd -9', () => work.cpuOf(tarZstd))
  const first = await step('first release', () => work.release())
  const rows = [row('first / tar | zstd -9', first, zstd, targets.first)]
  if (!wanted.has('line')) return rows
  work.changeLine()
  const line = await step('release of one line', () => work.release())
  return [...rows, row('one line / tar | zstd -9', line, zstd, targets.line)]
}

async function measureProgram(work: Workspace, name: string): Promise<readonly Row[]> {
  const { spec, before } = programs[name] ?? { spec: name, before: null }
  const [pair] = pairsFor([spec], false)
  process.stderr.write(`fetching ${spec}\n`)
  const trees = pair === undefined ? null : await downloadPair(pair)
  if (trees?.tag !== 'here') throw new Error(`cannot download ${spec}: ${trees?.why}`)
  await work.setProgram(trees.old)
  const rows = await firstAndLine(work)
  if (!wanted.has('version') && !wanted.has('sizes')) return rows
  await work.cpuOf('tar --sort=name -cf old.tar site')
  await work.setProgram(trees.now)
  const ours = await step('release of the new version', () => work.release())
  await work.cpuOf('tar --sort=name -cf new.tar site')
  const patchFrom = 'zstd -qq -19 --patch-from old.tar new.tar -o new.zst'
  const zstd = wanted.has('version')
    ? await step('zstd -19 --patch-from', () => work.cpuOf(patchFrom))
    : null
  const { firstBytes, updateBytes } = await work.sizes()
  return [
    ...rows,
    row('new version / zstd -19 --patch-from', ours, zstd, targets.rebuilt),
    row(
      'patch bytes / b684761',
      updateBytes ?? Number.NaN,
      before?.updateBytes ?? null,
      targets.update
    ),
    row('first download / b684761', firstBytes, before?.firstBytes ?? null, targets.firstDownload)
  ]
}

/** About 2 kB a file. The node's time includes its start, and rebuilding the core to seed it. */
async function measureFiles(work: Workspace, folder: string): Promise<readonly Row[]> {
  // Leaves room for the server, so that every version of Upswell accepts 50,000.
  const files = Number(values.files) - 10
  process.stderr.write(`writing ${values.files} files\n`)
  await writeLargeTree(`${folder}/site/program`, { seed: '1', files, version: 1, scale: 1 / 15 })
  const rows = await firstAndLine(work)
  if (!wanted.has('install')) return rows
  const node = work.startNode()
  let state = { cpuS: 0, current: '' }
  const install = async (): Promise<number> => {
    const before = state.cpuS
    state = await work.installed(node, state.current)
    return state.cpuS - before
  }
  const first = await step('first install', install)
  const idleS = await work.timeUpdate()
  const update = await step('update of one line', install)
  work.changeLine()
  await step('release of one line', () => work.release())
  const later = await step('later update, which deletes a tree', install)
  await work.spin()
  const busyS = await work.timeUpdate()
  await install()
  const copy = await step('cp -al, sha256sum', () => work.cpuOf(linkAndHash))
  return [
    ...rows,
    ['node: first install', show(first)],
    row('node: one line / cp -al, sha256sum', update, copy, targets.node),
    row('node: later update / cp -al, sha256sum', later, copy, targets.node),
    ['node: seconds to switch, busy / idle app', show(busyS), show(idleS), show(busyS / idleS)]
  ]
}

/** A base layer of 15,300 files, and a layer with the one that changes. */
async function measureImage(work: Workspace, folder: string): Promise<readonly Row[]> {
  const [site, layout] = [`${folder}/site`, `${folder}/image`]
  process.stderr.write('writing an image\n')
  await writeLargeTree(`${site}/usr/share`, { seed: '1', files: 15_300, version: 1 })
  const zstd = await step('tar | zstd -9', () => work.cpuOf(tarZstd))
  writeFiles(folder, { 'ota.json': JSON.stringify(imageOtaJson) })
  createLayout(layout)
  addLayer(layout, (root) => renameSync(`${site}/usr`, `${root}/usr`))
  const release = (version: number): Promise<number> => {
    addLayer(layout, (root) => writeFiles(root, { app: `#!/bin/sh\necho ${version}\n` }))
    configure(layout, { cmd: '/app' })
    return step(`release ${version}`, () => work.release('oci:image'))
  }
  return [
    row('first / tar | zstd -9', await release(1), zstd, targets.first),
    row('one file / tar | zstd -9', await release(2), zstd, targets.image)
  ]
}

const generated: Readonly<Record<string, typeof measureFiles>> = {
  files: measureFiles,
  image: measureImage
}

for (const name of positionals.length > 0
  ? positionals
  : [...Object.keys(programs), 'files', 'image']) {
  const folder = await mkdtemp(join(tmpdir(), 'upswell-bench-release-'))
  const work = new Workspace(folder, resolve(values.bin))
  try {
    await work.init()
    const rows = await (generated[name]?.(work, folder) ?? measureProgram(work, name))
    const head = [`${name}, in CPU seconds or bytes`, 'upswell', 'peer', 'ratio', 'target']
    process.stdout.write(`${table(head, rows)}\n\n`)
  } finally {
    await work.close()
  }
  await realDisk().remove(folder)
}
