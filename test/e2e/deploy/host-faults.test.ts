// Faults of the host never count against a release, and a release's own faults always do.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { noLocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import {
  aliveFor,
  attemptUpgrade,
  expectHostFault,
  idle,
  shell,
  writeScript,
  type Upgrade
} from '../../support/host/faulty-host.ts'
import { skip } from '../../support/host/shadow-fixture.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { reservePort } from '../../support/ports.ts'

// Only for speed: these apps never listen, so the launcher keeps reading the list of sockets.
enterOwnNetwork(['ip'])

const timeout = 180_000
const shadow = { window: 1 }
const runs = '#!/bin/sh\nexec "$@"\n'
const listenOn = (port: number) => [
  'node',
  '-e',
  `net.createServer().listen(${port}, '127.0.0.1', console.log)`
]
const script = (text: string) => ({ ota: { start: ['./run'] }, files: { run: text } })
const tcpProbe = { probe: { tcp: 'http' }, interval: 0.2 }

/** A program that the app needs is missing until the repair. */
async function expectMissingProgram(
  t: TestContext,
  upgrade: (program: string) => Upgrade,
  { reason = 'runtime', text = runs } = {}
): Promise<void> {
  const program = join(await t.tmp(), 'a-runtime')
  const repair = () => writeScript(program, text)
  await expectHostFault(t, upgrade(program), { reason, text: program, repair })
}

test('a missing runtime, interpreter or tool is a host fault', { timeout }, async (t) => {
  const declared = [
    { start: ['a-runtime'] },
    { health: { probe: { command: ['a-runtime'] } } }
  ].map(async (ota) => {
    const { blame, shown } = await attemptUpgrade(t, { ota })
    t.is(blame, 'host runtime')
    t.ok(/ install at .*"a-runtime" is not installed/s.test(shown), 'found before any start')
  })
  await Promise.all([
    ...declared,
    expectMissingProgram(t, (program) => script(`#!/bin/sh\nexec ${program} sleep 600\n`)),
    expectMissingProgram(t, (program) => script(`#!/usr/bin/env ${program}\n`), {
      text: `#!/bin/sh\n${idle}\n`
    }),
    expectMissingProgram(t, (program) => script(`#!${program} sh\n${idle}\n`)),
    expectMissingProgram(
      t,
      (program) => ({ ota: {}, local: { hooks: { ...noLocalApp.hooks, before: [program] } } }),
      { reason: 'hook' }
    )
  ])
})

test('a port taken by another program is a host fault', { timeout }, async (t) => {
  const upgrades = [
    (port: number) => ({ listen: [{ name: 'http', default: `127.0.0.1:${port}` }] }),
    (port: number) => ({ start: listenOn(port) })
  ]
  const done = upgrades.map(async (ota) => {
    const port = await reservePort()
    // The launcher runs in this process, so the port must be held by another one.
    const holder = spawn(process.execPath, listenOn(port).slice(1))
    t.teardown(() => void holder.kill())
    await once(holder.stdout, 'data')
    const expected = { reason: 'port', text: `port ${port} is in use`, repair: () => holder.kill() }
    await expectHostFault(t, { ota: ota(port) }, expected)
  })
  await Promise.all(done)
})

test('a folder missing in the trial is watched across a daemon restart', { timeout }, async (t) => {
  const folder = join(await t.tmp(), 'volume')
  const start = shell(`sleep 2; : >${folder}/data && ${idle}`)
  const handover = { class: 'overlap', proxy: 'bytes', linger: 0, warm: 9, observe: 1 }
  const node = await attemptUpgrade(t, { ota: { start, handover, health: aliveFor(0.1) } })
  t.is(node.blame, 'host mount')
  t.ok(node.shown.includes(`${folder} does not exist\nremedy: mount or create it`), node.shown)
  await node.restartDaemon()
  mkdirSync(folder)
  t.is(await node.retry(), 'none')
})

test('a broken release is blamed', { timeout }, async (t) => {
  const port = await reservePort()
  const listen = [{ name: 'http', default: `127.0.0.1:${port}` }]
  const slow = aliveFor(30)
  const manifest = '{ "dependencies": { "a-runtime": "1" } }'
  const upgrades: Readonly<Record<string, Upgrade>> = {
    'no start file': { ota: { start: ['./missing'] } },
    'no script': { ota: { start: ['node', 'missing.js'], health: slow } },
    'no data file': { ota: { start: shell('cat $PWD/missing.json') } },
    'no state file': { ota: { start: shell('cat $OTA_STATE_DIR/missing') } },
    'not on the PATH': { ota: { start: ['run'] }, files: { run: runs } },
    'no dependency': { ota: { start: shell('a-runtime') }, files: { 'package.json': manifest } },
    'build machine path': {
      ota: { start: ['./run'] },
      files: { run: '#!/home/no-such-user/sh\n' }
    },
    'only claims a fault': { ota: { start: shell('echo "sh: 1: ls: not found"; exit 127') } },
    'takes the public port': {
      oldOta: { listen },
      ota: { listen, start: listenOn(port), health: tcpProbe }
    }
  }
  const done = Object.entries(upgrades).map(async ([name, upgrade]) => {
    t.is((await attemptUpgrade(t, upgrade)).blame, 'own exit', name)
  })
  await Promise.all(done)
})

test(
  'a shadow or check hook does not blame a release for the host',
  { timeout, skip },
  async (t) => {
    const folder = await t.tmp()
    const tool = join(folder, 'tool')
    writeScript(tool, runs)
    const checked = (run: string[]) => ({ shadow, state: { class: 'external' }, check: { run } })
    const cases = [
      ['host runtime', { shadow, start: shell('no-such-runtime') }],
      ['host runtime', checked(['no-such-runtime'])],
      ['own check', checked(['./missing'])],
      ['own exit', { shadow, start: ['./missing'] }],
      ['host mount', { shadow, start: shell(`cat ${folder}/volume/data`) }],
      // The host has these, but the jail hides them.
      ['none', { shadow, start: shell(`: >${folder}/log && ${idle}`) }],
      ['none', { shadow, start: shell(`exec ${tool} sleep 600`) }]
    ] as const
    const done = cases.map(async ([expected, ota]) => {
      const { blame, shown } = await attemptUpgrade(t, { ota })
      t.is(blame, expected, shown)
    })
    await Promise.all(done)
  }
)
