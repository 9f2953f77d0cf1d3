// Tests privilege separation: the launcher runs as root and the app as another user.
import test from 'brittle'
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import { OfflineNode, OfflinePublisher } from '../../support/cli/offline-nodes.ts'
import { skipTest } from '../../support/skip.ts'

useFastKeyDerivation()

const user = { uid: 64_711, gid: 64_712 }

/** An app that attempts forbidden file access and records the results in its state folder. */
const probeApp = `
const fs = require('node:fs')
const { OTA_STATE_DIR: state } = process.env
const home = state + '/../..'
const tried = (deed) => { try { deed(); return 'yes' } catch (error) { return error.code } }
const said = {
  tree: tried(() => fs.writeFileSync(__dirname + '/x', '')),
  key: tried(() => fs.readFileSync(home + '/daemon/keys/node')),
  pointer: tried(() => fs.writeFileSync(home + '/current', '')),
  launcher: tried(() => fs.readdirSync(home + '/run')),
  statements: tried(() => fs.writeFileSync(home + '/trusted/x', ''))
}
fs.writeFileSync(state + '/said.tmp', JSON.stringify(said))
fs.renameSync(state + '/said.tmp', state + '/said')
setInterval(() => undefined, 60_000)
`

test('an app running as its own user can write only its state', { timeout: 180_000 }, async (t) => {
  if (process.getuid?.() !== 0) return skipTest(t, 'needs root')
  const publisher = await OfflinePublisher.create(await t.tmp())
  const folder = publisher.signers.file('curious')
  mkdirSync(folder)
  writeFileSync(join(folder, 'main.cjs'), probeApp)
  const otaJson = {
    ota: 1,
    name: 'curious',
    start: ['node', 'main.cjs'],
    health: {
      probe: { command: ['sh', '-c', 'test -e "$OTA_STATE_DIR/said"'] },
      interval: 0.2
    },
    handover: { warm: 0, observe: 1 },
    state: { class: 'none' }
  }
  writeFileSync(join(folder, 'ota.json'), JSON.stringify(otaJson))
  await publisher.commit('r1', folder)
  const app = [`user = "${user.uid}:${user.gid}"`]
  const machine = await OfflineNode.create(t, publisher.joinString, { app })
  await publisher.signers.must('a', 'export', '-o', publisher.signers.file('r1.bundle'))
  const imported = await machine.command('import', publisher.signers.file('r1.bundle'))
  t.is(imported.exit, 0, imported.stderr)
  machine.run(t)
  const status = await machine.until(({ running, state }) => running !== null && state === 'idle')

  const { gen } = status as unknown as { readonly gen: string }
  const state = join(machine.home, 'state', gen)
  const results = JSON.parse(readFileSync(join(state, 'said'), 'utf8')) as Record<string, string>
  const denied = 'EACCES'
  const expected = {
    tree: denied,
    key: denied,
    pointer: denied,
    launcher: denied,
    statements: denied
  }
  t.alike(results, expected)
  t.is(statSync(join(state, 'said')).uid, user.uid)
  const procStatus = readFileSync(`/proc/${status.app?.pid}/status`, 'utf8')
  const row = (name: string) =>
    new RegExp(`^${name}:[ \\t]+(.*)$`, 'm').exec(procStatus)?.[1]?.trim().split(/\s+/)[0]
  t.alike([row('Uid'), row('Gid'), row('NoNewPrivs')], [`${user.uid}`, `${user.gid}`, '1'])
  t.is(Number.parseInt(row('CapEff') ?? '', 16), 0)
})
