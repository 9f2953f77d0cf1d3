/**
 * Compares the CPU time and bytes of private and public releases of the same program.
 *
 *   npm run bench -- private [-- --program PATH] [--rounds N] [--no-node]
 *
 * The default program is this Node binary: in one large file, encryption weighs most against the
 * other work. The two networks take turns, and repeated figures are medians. Needs Linux.
 */
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { realDisk } from '../../lib/host/system/disk.ts'
import { readFlags } from '../support/flags.ts'
import { table } from './delta/report.ts'
import { Workspace } from './release/workspace.ts'

const { values } = readFlags({
  options: {
    program: { type: 'string', default: process.execPath },
    rounds: { type: 'string', default: '5' },
    'no-node': { type: 'boolean', default: false }
  }
})

const bin = fileURLToPath(new URL('../../bin', import.meta.url))
const folder = await mkdtemp(join(tmpdir(), 'upswell-bench-private-'))
const networks = [new Workspace(`${folder}/private`, bin), new Workspace(`${folder}/public`, bin)]
const rows: string[][] = []

async function compare(
  what: string,
  { target, rounds = 1 }: { readonly target: number; readonly rounds?: number },
  measure: (work: Workspace) => Promise<number>
): Promise<void> {
  const samples: number[][] = networks.map(() => [])
  for (let round = 0; round < rounds; round++) {
    for (const [index, work] of networks.entries()) samples[index]?.push(await measure(work))
  }
  const [ours = 0, peer = 0] = samples.map((all) => all.toSorted((a, b) => a - b)[rounds >> 1] ?? 0)
  const shown = [ours, peer].map((value) =>
    value.toLocaleString('en', { maximumFractionDigits: 2 })
  )
  const verdict = ours <= target * peer ? 'met' : 'missed'
  rows.push([what, ...shown, (ours / peer).toFixed(4), `${target} ${verdict}`])
}

async function releaseLine(work: Workspace): Promise<number> {
  work.changeLine()
  return await work.release()
}

async function installAndUpdate(work: Workspace): Promise<number> {
  const node = work.startNode()
  const first = await work.installed(node, '')
  await releaseLine(work)
  const { cpuS } = await work.installed(node, first.current)
  await work.close()
  return cpuS
}

try {
  for (const [index, work] of networks.entries()) {
    await work.init(index === 0 ? '--private' : '')
    await work.setProgram(values.program)
  }
  await compare('first release', { target: 1.1 }, (work) => work.release())
  await compare('release of one line', { target: 1.1, rounds: Number(values.rounds) }, releaseLine)
  await compare('mirror, with key records', { target: 1.02 }, (work) => work.mirrorBytes())
  if (!values['no-node'])
    await compare('node: install and update', { target: 1.1 }, installAndUpdate)
  const head = ['CPU seconds or bytes', 'private', 'public', 'ratio', 'target']
  process.stdout.write(`${table(head, rows)}\n`)
} finally {
  for (const work of networks) await work.close()
  await realDisk().remove(folder)
}
