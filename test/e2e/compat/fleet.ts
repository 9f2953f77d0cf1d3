/**
 * What 710d1f8 keeps about a fleet: final verdicts, invites that outlast a rotation, and peers.
 * The homes name fixed ports, so this needs a network namespace of its own.
 */
import * as fs from 'node:fs'
import { Observations, type Contract } from '../../support/compat/contract.ts'
import { hasOwnNetwork } from '../../support/own-network.ts'
import type { Build, Release } from './builds.ts'
import { writeData } from './features.ts'
import type { Archive } from './homes.ts'
import { at, LOOPBACK, type Workspace } from './workspace.ts'

const ports = { one: '4001', two: '4002' } as const
const homes = ['one', 'two'] as const

export function fleetArchive({ fixtures }: Release): Archive {
  return {
    name: `${fixtures}fleet-homes.json.br`,
    included: /^(?:one|two|publisher|fleet\.invite)(?:\/|$)/
  }
}

async function start(
  w: Workspace,
  { root }: Build,
  home: keyof typeof ports,
  flags: readonly string[] = []
): Promise<string> {
  if (!hasOwnNetwork) throw new Error('the fixed ports need a namespace of their own')
  return await w.start(root, home, ['--port', ports[home], ...flags])
}

async function release(w: Workspace, build: Build, n: number, page?: string): Promise<void> {
  writeData(w, 'site', n)
  if (page !== undefined) fs.writeFileSync(w.path('site-files/index.html'), page)
  await w.publish(build, 'release @site-files --plan fast --nodes 2 --alone +key')
  await w.publish(build, 'export -o @all.bundle')
  for (const home of homes) await w.node(build, `import @all.bundle --home @${home}`)
}

/** Leaves two nodes that completed `site-2` and halted `site-3`, after the enrol key was replaced. */
export async function runFleet(w: Workspace, build: Build): Promise<void> {
  await w.publish(build, `init --name compat --solo --private --memory 64MiB ${LOOPBACK} +key`)
  await w.publish(build, 'invite --slots 4 -o @fleet.invite +key')
  for (const [slot, home] of homes.entries())
    await w.node(build, `join @fleet.invite --slot ${slot} --home @${home}`)
  await w.publish(build, 'revoke @fleet.invite:3 --alone +key')
  await w.publish(build, 'keys new --label next --memory 64MiB -o @next.card +key')
  await w.publish(build, 'trust rotate --drop me --add @next.card --planned -o @t.req --alone +key')
  await release(w, build, 1)
  const address = await start(w, build, 'one')
  await start(w, build, 'two', ['--peers', address])
  for (const home of homes) await w.settled(home, { 'running.label': 'site-1', peers: 1 })
  await release(w, build, 2)
  for (const home of homes) {
    await w.settled(home, { 'running.label': 'site-2' })
    await w.completed(home)
  }
  await release(w, build, 3, 'fails its validation')
  for (const home of homes) await w.until(`${home} halts`, () => isHalted(w, build, home))
  await w.publish(build, `status --peers ${address}`)
  await w.publish(build, 'status')
  for (const home of homes) await w.stop(home)
}

async function isHalted(w: Workspace, build: Build, home: string): Promise<boolean> {
  return JSON.stringify(await w.node(build, `why site-3 --home @${home}`)).includes('halted')
}

/** The verdicts in an `evidence` file of 710d1f8: each record follows its length and a time. */
export function recordedVerdicts(file: Buffer): Buffer[] {
  const records: Buffer[] = []
  for (let offset = 'upswell/evidence/1\n'.length; offset < file.length - 32;) {
    const end = offset + 10 + file.readUInt16LE(offset)
    records.push(file.subarray(offset + 10, end))
    offset = end
  }
  return records.filter((wire) => wire[0] === 1 && wire[1] === 35)
}

/**
 * Opens what `runFleet` left, without naming a saved peer, and adds the node `fresh` with the
 * invite of the replaced key. Reports the stored values.
 */
export async function readFleet(w: Workspace, build: Build): Promise<Contract> {
  const seen = new Observations()
  const add = (subject: string, value: unknown): void => seen.add(subject, value, 'values')
  const verdicts = recordedVerdicts(fs.readFileSync(w.path('one/evidence')))
  const address = await start(w, build, 'one')

  await w.node(build, 'join @fleet.invite --slot 2 --home @fresh')
  await w.start(build.root, 'fresh', ['--peers', address])
  await w.settled('fresh', { 'running.label': 'site-2', 'slot.state': 'held' })
  await w.until('the new node learns of the halt', () => isHalted(w, build, 'fresh'))
  // The node `two` is not running, so its verdicts can only come from the file of `one`.
  await w.until('the new node has stored every verdict', () => {
    const path = w.path('fresh/evidence')
    const stored = fs.existsSync(path) ? fs.readFileSync(path) : Buffer.alloc(0)
    return verdicts.every((wire) => stored.includes(wire))
  })
  add('new node', { data: w.read('fresh/data/index.html') })
  await w.stop('fresh')

  await w.node(build, 'join @fleet.invite --slot 3 --home @revoked')
  await w.publish(build, 'export -o @all.bundle')
  await w.node(build, 'import @all.bundle --home @revoked')
  await w.start(build.root, 'revoked')
  await w.settled('revoked', { 'slot.state': 'refused' })
  await w.stop('revoked')

  await start(w, build, 'two')
  await w.settled('two', { 'running.label': 'site-2', 'slot.state': 'held', peers: 1 })
  for (const home of homes) {
    const status = await w.control(home, '/status')
    for (const field of ['node', 'member', 'slot', 'running', 'previous', 'trust'])
      add(`${home} status`, { [field]: at(status, field) })
  }
  add('log', await w.publish(build, 'log'))
  // It exits 75 unless a peer answers. Either file is enough to find one.
  for (const [kept, hidden] of [
    ['peers', 'addresses'],
    ['addresses', 'peers']
  ] as const) {
    fs.renameSync(w.path(`publisher/${hidden}`), w.path('hidden'))
    add(`status through ${kept}`, { ok: at((await w.publish(build, 'status')).at(-1), 'ok') })
    fs.renameSync(w.path('hidden'), w.path(`publisher/${hidden}`))
  }
  return seen.contract()
}
