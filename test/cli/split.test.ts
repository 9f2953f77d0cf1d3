// A launcher run by root, a daemon beside it, and an app that is somebody else.
import test from 'brittle'
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stretchLess } from './inside.ts'
import { Machine, World } from './machines.ts'
import { skipTest } from '../tools/skip.ts'

stretchLess()

const user = { uid: 64_711, gid: 64_712 }

/** Tries what an app may and may not do, writes down how it went into its state, and stays. */
const curious = `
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

test(
  'an app with a user of its own has its state, and nothing else',
  { timeout: 180_000 },
  async (t) => {
    if (process.getuid?.() !== 0) return skipTest(t, 'needs root')
    const world = await World.found(await t.tmp())
    const folder = world.desk.file('curious')
    mkdirSync(folder)
    writeFileSync(join(folder, 'main.cjs'), curious)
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
    await world.commit('r1', folder)
    const app = [`user = "${user.uid}:${user.gid}"`]
    const machine = await Machine.lay(t, world.told, { app })
    await world.desk.must('a', 'export', '-o', world.desk.file('r1.bundle'))
    const taken = await machine.say('import', world.desk.file('r1.bundle'))
    t.is(taken.exit, 0, taken.stderr)
    machine.run(t)
    const status = await machine.until(({ running, state }) => running !== null && state === 'idle')

    const { gen } = status as unknown as { readonly gen: string }
    const state = join(machine.home, 'state', gen)
    const said = JSON.parse(readFileSync(join(state, 'said'), 'utf8')) as Record<string, string>
    const denied = 'EACCES'
    const all = { tree: denied, key: denied, pointer: denied, launcher: denied, statements: denied }
    t.alike(said, all)
    t.is(statSync(join(state, 'said')).uid, user.uid)
    const about = readFileSync(`/proc/${status.app?.pid}/status`, 'utf8')
    const row = (name: string) =>
      new RegExp(`^${name}:[ \\t]+(.*)$`, 'm').exec(about)?.[1]?.trim().split(/\s+/)[0]
    t.alike([row('Uid'), row('Gid'), row('NoNewPrivs')], [`${user.uid}`, `${user.gid}`, '1'])
    t.is(Number.parseInt(row('CapEff') ?? '', 16), 0)
  }
)
