// What a publisher signs for programs that update themselves.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { DAY } from '../../../../lib/core/base/units.ts'
import { isIntermittent } from '../../../../lib/core/records/authority/pace-extension.ts'
import { reportersOf } from '../../../../lib/core/records/authority/release-extensions.ts'
import { admittedReleases } from '../../../../lib/core/trust/state/release-order.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import {
  InProcessSigners,
  loopback,
  useFastKeyDerivation
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

/** A home with a first release, which has seen one installation, online for days. */
async function publisherOfProgram(t: TestContext, { isSeen = true, isMember = true } = {}) {
  const folder = await t.tmp()
  const signers = new InProcessSigners(folder)
  await signers.must('a', 'init', '--name', 'demo', '--solo', ...loopback)
  const { home } = signers.person('a')
  const [key, seenMs] = [toZ32(new Uint8Array(32).fill(1)), Date.now()]
  const node = {
    key,
    names: [],
    slots: isMember ? [{ invite: key, slot: 0 }] : [],
    channel: 'stable',
    program: { firstSeenMs: seenMs - 5 * DAY },
    seenMs
  }
  writeFileSync(join(home, 'nodes.json'), JSON.stringify({ v: 1, nodes: isSeen ? [node] : [] }))
  const run = async (...args: string[]) => {
    const { exit, stdout, stderr } = await signers.run('a', ...args, '--alone', '-y')
    t.is(exit, 0, exit === 0 ? args[0] : stderr)
    const { trustState } = await requireAuthority(openContext(home, {}))
    return { output: stdout + stderr, body: admittedReleases(trustState, 'stable')[0]!.body }
  }
  const publish = async (version: string, ...flags: string[]) => {
    signers.writeBuild('build', version)
    writeFileSync(join(folder, 'build/ota.json'), JSON.stringify({ ota: 1, name: 'tool', version }))
    return await run('release', 'file:build', '--no-patches', ...flags)
  }
  await publish('1')
  return { run, publish }
}

test('a release for installations is reviewed as one, and is not limited to those that were seen', async (t) => {
  const { publish } = await publisherOfProgram(t)
  const [usual, forServers] = [await publish('2'), await publish('3', '--plan', 'small')]
  const says = (text: string) => [usual, forServers].map(({ output }) => output.includes(text))
  t.alike(says('in the programs that update themselves'), [true, false])
  t.alike(says('will take far longer'), [false, true])
  t.is(reportersOf(usual.body), null)
  t.not(reportersOf(forServers.body), null)
})

test('a rollback keeps the plan for installations, even if no peer can be asked', async (t) => {
  const { run, publish } = await publisherOfProgram(t)
  await publish('2')
  const { body } = await run('rollback')
  t.alike([body.label, body.notes, isIntermittent(body.policy)], ['1', 'Rollback of 2 to 1', true])
})

test('the plan is kept without a known tester, and follows users without an invite', async (t) => {
  const [unseen, followed] = [
    await publisherOfProgram(t, { isSeen: false }),
    await publisherOfProgram(t, { isMember: false })
  ]
  const releases = [
    await unseen.publish('2'),
    await unseen.publish('3', '--plan', 'intermittent'),
    await unseen.publish('4', '--now'),
    await followed.publish('2')
  ]
  const plans = releases.map(({ body }) => isIntermittent(body.policy))
  t.alike(plans, [false, true, true, true])
})
