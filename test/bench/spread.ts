import { randomBytes } from 'node:crypto'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isInstalled } from '../support/programs.ts'
import { run } from './delta/run-command.ts'
import { table } from './delta/report.ts'
import type { Outcome, Setting } from './spread/meter.ts'
import { makeNet, checkNamespaceSupport } from './spread/namespaces.ts'
import { runAria2, runHttp } from './spread/run-baselines.ts'
import { runUpswell } from './spread/run-upswell.ts'
import { readFlags } from '../support/flags.ts'

/**
 * Compares release distribution over limited uplinks with one HTTP server and BitTorrent.
 *
 *   npm run bench -- spread [-- --receivers 8,16,32] [--mb 20] [--uplink 10] [--only upswell,http]
 *
 * One seed and N receivers each run in an isolated network namespace with a capped uplink (Mbit/s).
 * All start at once, which is harder than a real, staggered release. Needs Linux, root, ip and tc.
 * HTTP transfers a smaller file for about 20 seconds and its times are scaled linearly. `--only
 * upswell,swarm` compares data connections with the swarm alone.
 */
const options = {
  receivers: { type: 'string', default: '8,16,32' },
  mb: { type: 'string', default: '20' },
  uplink: { type: 'string', default: '10' },
  only: { type: 'string', default: 'upswell,http,aria2' }
} as const

const httpForS = 20

const print = (line: string): void => {
  process.stdout.write(`${line}\n`)
}

/** Seconds to send `bytes` over one uplink. */
function uplinkS(bytes: number, uplinkMbit: number): number {
  return (bytes * 8) / (uplinkMbit * 1e6)
}

/** Writes an incompressible file into `folder`. */
async function makeFile(folder: string, bytes: number): Promise<string> {
  await mkdir(folder, { recursive: true })
  const file = join(folder, 'release.bin')
  await writeFile(file, randomBytes(bytes))
  return file
}

type Method = (setting: Setting) => Promise<Outcome>

const methods: Readonly<Record<string, Method>> = {
  upswell: async (setting) => {
    const tree = join(setting.scratch, 'tree')
    await makeFile(tree, setting.bytes)
    return await runUpswell(setting, tree)
  },
  swarm: async (setting) => {
    const tree = join(setting.scratch, 'tree')
    await makeFile(tree, setting.bytes)
    return await runUpswell(setting, tree, 'off')
  },
  http: async (setting) => {
    const wholeS = setting.receivers * uplinkS(setting.bytes, setting.uplinkMbit)
    const share = Math.min(1, httpForS / wholeS)
    const part = { ...setting, bytes: Math.round(setting.bytes * share) }
    const found = await runHttp(part, await makeFile(join(setting.scratch, 'file'), part.bytes))
    const note = share < 1 ? `times of ${(part.bytes / 1e6).toFixed(1)} MB, scaled` : ''
    return { ...found, lastS: found.lastS / share, medianS: found.medianS / share, note }
  },
  aria2: async (setting) =>
    await runAria2(setting, await makeFile(join(setting.scratch, 'file'), setting.bytes))
}

async function bench(): Promise<void> {
  const { values } = readFlags({ options })
  const reason = await checkNamespaceSupport()
  if (reason !== null) {
    print(`skipped: ${reason}`)
    return
  }
  const bytes = Number(values.mb) * 1e6
  const uplinkMbit = Number(values.uplink)
  const names = values.only.split(',').filter((name) => name !== 'aria2' || isInstalled('aria2c'))
  if (!isInstalled('aria2c')) print('aria2 is not installed: not compared')
  const found: Outcome[] = []
  for (const receivers of values.receivers.split(',').map(Number)) {
    for (const name of names) {
      print(`${name}: ${receivers} receivers, ${values.mb} MB, uplinks of ${uplinkMbit} Mbit/s ...`)
      try {
        found.push(await runOne(name, { receivers, bytes, uplinkMbit }))
      } catch (error) {
        // Keep the earlier results.
        print(`${name}: ${receivers} receivers: failed, ${String(error)}`)
        process.exitCode = 1
      }
    }
  }
  if (found.length > 0) report(found, { bytes, uplinkMbit })
}

async function runOne(
  name: string,
  params: Pick<Setting, 'receivers' | 'bytes' | 'uplinkMbit'>
): Promise<Outcome> {
  const method = methods[name]
  if (method === undefined) throw new Error(`unknown method "${name}"`)
  const scratch = await mkdtemp(join(tmpdir(), 'upswell-bench-spread-'))
  const net = await makeNet(params.receivers + 1, params.uplinkMbit)
  try {
    return await method({ ...params, net, scratch })
  } finally {
    await net.close()
    await run('chmod', ['-R', 'u+rwX', scratch])
    await rm(scratch, { recursive: true, force: true })
  }
}

/** The lower bound: the seed must send each byte once, and all uplinks together every copy. */
function boundS(receivers: number, bytes: number, uplinkMbit: number): number {
  return uplinkS(bytes, uplinkMbit) * Math.max(1, receivers / (receivers + 1))
}

function report(
  found: readonly Outcome[],
  { bytes, uplinkMbit }: { readonly bytes: number; readonly uplinkMbit: number }
): void {
  const head = ['way', 'receivers', 'last s', 'median s', 'last / bound', 'sent / ideal', 'came']
  const rows = found.map((result) => [
    result.name,
    result.receivers,
    result.lastS.toFixed(1),
    result.medianS.toFixed(1),
    (result.lastS / boundS(result.receivers, bytes, uplinkMbit)).toFixed(2),
    (result.sentBytes / (result.receivers * result.bytes)).toFixed(3),
    result.cameBytes === null
      ? '-'
      : (result.cameBytes / (result.receivers * result.bytes)).toFixed(3),
    `${((100 * result.seedBytes) / result.sentBytes).toFixed(1)} %`,
    ((1e6 * result.cpuS) / (result.receivers * result.bytes)).toFixed(3),
    result.note
  ])
  print(`\n${table([...head, 'by the seed', 'CPU s per MB', ''], rows)}`)
  print('\nbound: theoretical minimum. ideal: each receiver gets each byte once, without headers')
  print('came: bytes received / ideal, without packet headers; above 1 means duplicates')
}

await bench()
