/**
 * Measures what an urgent release costs, against its targets.
 *
 *   npm run bench -- hotfix [-- PART...] [--upgrades N] [--bin DIR]
 *
 * `answer` times `release --now` until a server answers with the new version. `program` releases a
 * rebuilt program and one with a few changed bytes, each as the fourth release. `memory` compares a
 * node at rest after 50 upgrades with the new node. Needs Linux; `program` needs zstd and micromamba.
 */
import { closeSync, openSync, statSync, writeSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { median } from '../../lib/core/base/collections.ts'
import { SECOND } from '../../lib/core/base/units.ts'
import { realDisk } from '../../lib/host/system/disk.ts'
import { readFlags } from '../support/flags.ts'
import { downloadPair } from './delta/download.ts'
import { pairsFor } from './delta/release-pairs.ts'
import { table } from './delta/report.ts'
import { familyOf, readIfPresent } from './release/processes.ts'
import { Workspace } from './release/workspace.ts'

const { values, positionals } = readFlags({
  allowPositionals: true,
  options: {
    upgrades: { type: 'string', default: '50' },
    bin: { type: 'string', default: fileURLToPath(new URL('../../bin', import.meta.url)) }
  }
})
/** Long enough for V8 and glibc to give back what a start or an upgrade has used. */
const restMs = 60 * SECOND

type Row = readonly string[]

/** Without a peer, the target is in the unit of the figure. */
function row(what: string, ours: number, peer: number | null, target: number): Row {
  const figure = ours / (peer ?? 1)
  const compared = peer === null ? ['', ''] : [peer.toFixed(2), figure.toFixed(2)]
  return [what, ours.toFixed(2), ...compared, `${target} ${figure <= target ? 'met' : 'missed'}`]
}

/** One server behind the HTTP proxy, in a private network without a seeder. */
async function startServer(work: Workspace): Promise<ReturnType<Workspace['startNode']>> {
  await work.init('--private', 'hold')
  await work.release()
  const node = work.startNode()
  await work.installed(node, '')
  await work.stopSeeder()
  return node
}

async function answer(work: Workspace): Promise<readonly Row[]> {
  const node = await startServer(work)
  const times: number[] = []
  for (let turn = 0; turn < 5; turn++) {
    const before = readIfPresent(work.path('node/current'))
    times.push(await work.timeHotfix())
    process.stderr.write(`${times.at(-1)?.toFixed(2)} s\n`)
    await work.installed(node, before)
  }
  return [row('seconds until the server answers', median(times) ?? Number.NaN, null, 2)]
}

async function memory(work: Workspace): Promise<readonly Row[]> {
  const node = await startServer(work)
  const atRest = async (): Promise<number> => {
    await sleep(restMs)
    const sizes = familyOf(node.pid ?? 0)
      .filter((pid) => !readIfPresent(`/proc/${pid}/cmdline`).includes('server.cjs'))
      .map((pid) => /^RssAnon:\s*(\d+)/m.exec(readIfPresent(`/proc/${pid}/status`))?.[1] ?? 0)
      .map((kib) => Number(kib) / 1_024)
    process.stderr.write(`launcher, daemon and proxy: ${sizes.map(Math.round).join(', ')} MiB\n`)
    return sizes.reduce((sum, size) => sum + size, 0)
  }
  const first = await atRest()
  for (let turn = 1; turn <= Number(values.upgrades); turn++) {
    await work.timeHotfix()
    process.stderr.write(`${turn} `)
  }
  await work.installed(node, '')
  return [row(`MiB after ${values.upgrades} upgrades / new node`, await atRest(), first, 1.15)]
}

async function program(work: Workspace): Promise<readonly Row[]> {
  const [pair] = pairsFor(['conda:nomad@1.11.2..1.11.3'], false)
  const trees = pair === undefined ? null : await downloadPair(pair)
  if (trees?.tag !== 'here') throw new Error(`cannot download Nomad: ${trees?.why}`)
  await work.init()
  await work.cpuOf(`cp "${trees.old}/bin/nomad" site/nomad`)
  const changeBytes = async (version: number): Promise<void> => {
    await work.cpuOf('cp site/nomad old')
    const { size } = statSync(work.path('old'))
    const file = openSync(work.path('site/nomad'), 'r+')
    for (const eighth of [1, 3, 5, 7])
      writeSync(file, `U${version}`, Math.floor((size * eighth) / 8) + 2 * version)
    closeSync(file)
  }
  const compare = async (what: string, flags: string, level: string, target: number) => {
    process.stderr.write(`${what}\n`)
    const zstd = await work.cpuOf(`zstd -qqf ${level} --patch-from old site/nomad -o patch`)
    const { cpuS, download } = await work.releaseWith(`${flags} --nodes 1 --alone`)
    const [, size, unit] = /^([\d.]+) (\w+) from/.exec(download) ?? []
    const megabytes = Number(size) / (unit === 'MB' ? 1 : unit === 'kB' ? 1e3 : 1e6)
    const zstdMegabytes = level === '' ? null : statSync(work.path('patch')).size / 1e6
    return [
      row(`${what}: CPU seconds / zstd ${level}`, cpuS, zstd, target),
      row(`${what}: download in MB`, megabytes, zstdMegabytes, 1)
    ]
  }
  for (const version of [1, 2, 3]) {
    await changeBytes(version)
    await work.release()
  }
  await changeBytes(4)
  const few = await compare('a few bytes', '--plan fast', '', 4)
  await work.cpuOf(`cp site/nomad old && cp "${trees.now}/bin/nomad" site/nomad`)
  return [...few, ...(await compare('rebuilt', '--now', '-9', 1.5))]
}

const parts = new Map(Object.entries({ answer, program, memory }))
const rows: Row[] = []
for (const name of positionals.length > 0 ? positionals : parts.keys()) {
  const measure = parts.get(name)
  if (measure === undefined) throw new Error(`"${name}" is none of ${[...parts.keys()].join(', ')}`)
  const folder = await mkdtemp(join(tmpdir(), 'upswell-bench-hotfix-'))
  const work = new Workspace(folder, resolve(values.bin))
  try {
    rows.push(...(await measure(work)))
  } finally {
    await work.close()
  }
  await realDisk().remove(folder)
}
process.stdout.write(`${table(['', 'upswell', 'peer', 'ratio', 'target'], rows)}\n`)
