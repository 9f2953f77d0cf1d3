// Real nodes that start nothing before their operators and an auditor have said yes, and before the
// first of them has tried it beside what it runs.
import test from 'brittle'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { StatusView } from '../../lib/node/views.ts'
import { keyPairFromSeed } from '../../lib/trust/keys.ts'
import { toName } from '../../lib/trust/names.ts'
import { publish, tryPublish } from '../demo/proc.ts'
import { installFirst, isSettled, layApp, openWorld, plan, runs, sayTo, until } from './world.ts'

/** Signs what it is given, and lies outside of everything that the network knows. */
const signer = `#!/usr/bin/env node
const { createPrivateKey, sign } = require('node:crypto')
const head = Buffer.from('302e020100300506032b657004220420', 'hex')
const key = Buffer.concat([head, Buffer.alloc(32, Number(process.argv[2]))])
const bytes = require('node:fs').readFileSync(0)
process.stdout.write(sign(null, bytes, createPrivateKey({ key, format: 'der', type: 'pkcs8' })))
`

test(
  'nothing starts before a vote, an endorsement, and a shadow or the word that none can be',
  { timeout: 480_000 },
  async (t) => {
    const world = await openWorld(t, 2, ['--vote'])
    const { ceremony, fleet } = world
    await installFirst(world, await layApp(world, '1.0.0'))
    const second = await layApp(world, '2.0.0', { shadow: { policy: 'prefer', window: 1 } })
    const key = toName(keyPairFromSeed(new Uint8Array(32).fill(9)).key)
    const asked = {
      ...plan,
      plan: 'custom',
      stages: [{ share: 100, bake: '3s' }],
      shadow: { policy: 'prefer', first: 1, failures: 1, wait: '8s' },
      votes: { need: 50, against: 0, within: '1d', of: 2 },
      endorse: { key, name: 'auditor' }
    }
    const release = (await ceremony.release(second, { plan: asked, seeds: 1 })).slice(0, 8)
    const [mine, other] = fleet.members
    const firstOf = async () => (await sayTo(mine!, 'why', release)).final?.data['first']
    await until(fleet, 'the question to operators', async () => (await firstOf()) === 'votes')
    for (const member of [mine!, other!]) {
      const voted = await sayTo(member, 'vote', release, 'yes', '--reason', 'read it')
      t.is(voted.exit, 0, voted.stderr)
    }
    await until(fleet, 'the result', async () => (await firstOf()) === 'endorsement')
    t.is(fleet.members.filter(runs(second)).length, 0, 'two yes are not the auditor')

    const program = join(world.root, 'sign.cjs')
    await writeFile(program, signer)
    const by = (seed: number) => ['--sign-with', `${process.execPath} ${program} ${seed}`]
    const endorse = ['endorse', release, '--timeout', '60s', ...ceremony.network]
    const wrong = await tryPublish(ceremony.person(0), [...endorse, ...by(8)])
    t.is(wrong.final?.code, 'BAD_SIGNATURE')
    await publish(ceremony.person(0), [...endorse, ...by(9)])
    await until(fleet, 'the upgrade', () => fleet.members.every(isSettled(second)), 240_000)
    // the shape is that of our own program
    const status = (await sayTo(mine!, 'status')).final?.data as StatusView | undefined
    const rollout = status?.rollout
    t.alike([rollout?.votes?.yes, rollout?.votes?.accepted], [2, true])
    t.is(rollout?.endorsement?.given, true)
    const late = await sayTo(mine!, 'vote', 'nothing-like-it', 'no')
    t.is(late.final?.code, 'USAGE')
  }
)
