// Real nodes wait for operator votes, an auditor's endorsement and a first shadow run.
import test from 'brittle'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { StatusView } from '../../../lib/daemon/node/views/views.ts'
import { keyPairFromSeed } from '../../../lib/core/trust/keys.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { publish, tryPublish } from '../../demo/processes.ts'
import { runNodeCli } from '../../support/cli/node-cli.ts'
import {
  installFirst,
  isSettled,
  writeAppRelease,
  createTestFleet,
  plan,
  runs,
  runNodeCommand,
  until
} from '../../support/fleet/test-fleet.ts'

/** An external signing program whose key is not in the trust. */
const signer = `#!/usr/bin/env node
const { createPrivateKey, sign } = require('node:crypto')
const head = Buffer.from('302e020100300506032b657004220420', 'hex')
const key = Buffer.concat([head, Buffer.alloc(32, Number(process.argv[2]))])
const bytes = require('node:fs').readFileSync(0)
process.stdout.write(sign(null, bytes, createPrivateKey({ key, format: 'der', type: 'pkcs8' })))
`

test(
  'a release waits for votes, an endorsement and a shadow result',
  { timeout: 480_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 2, ['--vote'])
    const { ceremony, fleet } = testbed
    await installFirst(testbed, await writeAppRelease(testbed, '1.0.0'))
    const second = await writeAppRelease(testbed, '2.0.0', {
      shadow: { policy: 'prefer', window: 1 }
    })
    const key = toZ32(keyPairFromSeed(new Uint8Array(32).fill(9)).key)
    const gatedPlan = {
      ...plan,
      plan: 'custom',
      stages: [{ share: 100, bake: '3s' }],
      shadow: { policy: 'prefer', first: 1, failures: 1, wait: '8s' },
      votes: { need: 50, against: 0, within: '1d', of: 2 },
      endorse: { key, name: 'auditor' }
    }
    const release = (await ceremony.release(second, { plan: gatedPlan, seeds: 1 })).slice(0, 8)
    const [node, other] = fleet.members
    const firstBlocker = async ({ home } = node!) =>
      (await runNodeCli(['why', release, '--home', home, '--json'])).final?.data?.['first']
    for (const member of [node!, other!])
      await until(fleet, 'the vote to open', async () => (await firstBlocker(member)) === 'votes')
    for (const member of [node!, other!]) {
      const voted = await runNodeCommand(member, 'vote', release, 'yes', '--reason', 'read it')
      t.is(voted.exit, 0, voted.stderr)
    }
    await until(fleet, 'the vote to pass', async () => (await firstBlocker()) === 'endorsement')
    t.is(fleet.members.filter(runs(second)).length, 0, 'votes do not replace the endorsement')

    const program = join(testbed.root, 'sign.cjs')
    await writeFile(program, signer)
    const signWith = (seed: number) => ['--sign-with', `${process.execPath} ${program} ${seed}`]
    const endorse = ['endorse', release, '--timeout', '60s', ...ceremony.network]
    const wrong = await tryPublish(ceremony.person(0), [...endorse, ...signWith(8)])
    t.is(wrong.final?.code, 'BAD_SIGNATURE')
    await publish(ceremony.person(0), [...endorse, ...signWith(9)])
    await until(fleet, 'the upgrade', () => fleet.members.every(isSettled(second)), 240_000)
    const status = (await runNodeCommand(node!, 'status')).final?.data as StatusView | undefined
    const rollout = status?.rollout
    t.alike([rollout?.votes?.yes, rollout?.votes?.accepted], [2, true])
    t.is(rollout?.endorsement?.given, true)
    const late = await runNodeCommand(node!, 'vote', 'nothing-like-it', 'no')
    t.is(late.final?.code, 'USAGE')
  }
)
