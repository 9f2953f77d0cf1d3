// A revocation outlasts the enrol key that signed it, wherever the remaining keys are.
import test, { type TestContext } from 'brittle'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { decodeMembership } from '../../../../lib/core/records/authority/membership.ts'
import { claimSlot } from '../../../../lib/core/trust/invites.ts'
import { checkMembershipTerms } from '../../../../lib/core/trust/membership.ts'
import { findRevoke } from '../../../../lib/core/trust/revocations.ts'
import { readInvite } from '../../../../lib/core/trust/z32-file.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { openContext } from '../../../../lib/publisher/open-context.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { requireAuthority } from '../../../../lib/publisher/trust-store.ts'
import { InProcessSigners, useFastKeyDerivation } from '../../../support/cli/in-process-cli.ts'
import { words } from '../../../support/cli/outdated-network.ts'
import { nodePair } from '../../../support/core/statements.ts'

useFastKeyDerivation()
const slow = { timeout: 240_000 }

class Team extends InProcessSigners {
  /** Returns what the command printed. */
  async say(home: string, command: string, expected = 0): Promise<string> {
    const { exit, stdout, stderr } = await this.run(home, ...words(command), '-y')
    if (exit !== expected) throw new Error(`${command}: exit ${exit}\n${stderr}`)
    return stdout + stderr
  }

  /** As a sync would. */
  share(from: string, ...homes: string[]): void {
    for (const home of homes) {
      for (const name of ['network', 'trusted'])
        cpSync(join(this.person(from).home, name), join(this.person(home).home, name), {
          recursive: true
        })
    }
  }

  /** What keeps a slot revoked. */
  async knows(home: string, invite: string, slot: number): Promise<string> {
    const { trustState } = await requireAuthority(openContext(this.person(home).home, {}))
    const file = await readInvite(realDisk(), this.file(invite))
    const options = { pair: nodePair(slot), slot, nowMs: Date.now() }
    const membership = decodeMembership(claimSlot(file, new SeededRandom(1), options))
    if (checkMembershipTerms(trustState, membership) === null) return 'nothing'
    return findRevoke(trustState, membership.certificate) ? 'a revoke' : 'the trust'
  }

  async revoked(home: string): Promise<readonly string[]> {
    return [await this.knows(home, 'web.invite', 3), await this.knows(home, 'old.invite', 0)]
  }
}

/** A public network. `r` and `a` are root keys, and `b` has revoked a slot and an invite of `a`. */
async function found(t: TestContext): Promise<Team> {
  const team = new Team(await t.tmp())
  await team.newKeys('r', 'a', 'b')
  const roots = '--card file:r.card --card file:a.card --root 1 --release 1 --allow-split'
  const enrollers = '--enroller file:a.card --enroller file:b.card'
  await team.say('r', `init --name demo ${roots} ${enrollers} -o file:t1.req`)
  await team.must('r', 'commit', 'file:t1.req', ...(await team.sign('t1', 'r', 'a', 'b')))
  team.share('r', 'a', 'b')
  for (const name of ['web', 'old']) await team.say('a', `invite --slots 8 -o file:${name}.invite`)
  await team.say('b', 'revoke file:web.invite:3 file:old.invite --alone')
  team.share('b', 'r', 'a')
  return team
}

const removal = 'trust revoke b -o file:t2.req'
const listed = ['the trust', 'the trust']

test('the trust that removes a key keeps its revocations', slow, async (t) => {
  const team = await found(t)
  const said = await team.say('a', `${removal} --alone`)
  t.ok(said.includes('keeps 2 revocations that former keys signed'), said)
  t.alike(await team.revoked('a'), listed)
  t.is(await team.knows('a', 'web.invite', 2), 'nothing')
  await team.say('a', 'revoke file:web.invite:3 --key a --alone')
  t.pass('a script may still repeat them')
})

test(
  'an enroller that signs a request file repeats those that the trust lacks',
  slow,
  async (t) => {
    const team = await found(t)
    await team.say('r', removal)
    await team.say('b', 'revoke file:web.invite:5 --alone')
    team.share('b', 'a')
    const answers = await team.sign('t2', 'a')
    team.share('a', 'r')
    await team.say('r', `commit file:t2.req ${answers.join(' ')} --alone`)
    t.is(await team.knows('r', 'web.invite', 5), 'a revoke')
    t.alike(await team.revoked('r'), listed)
  }
)

test('without an enrol key, the trust keeps them, and so does a later one', slow, async (t) => {
  const team = await found(t)
  await team.say('r', `${removal} --alone`)
  await team.say('r', 'trust propose -o file:t3.req --alone')
  t.alike(await team.revoked('r'), listed)
})

test('a revocation that is newer than the draft stops the commit', slow, async (t) => {
  const team = await found(t)
  await team.say('r', removal)
  const commit = `commit file:t2.req ${(await team.sign('t2', 'r')).join(' ')} --alone`
  await team.say('b', 'revoke file:web.invite:5 --alone')
  team.share('b', 'r', 'a')
  const said = await team.say('r', commit, 10)
  const remedy = /ota-publish (revoke \w+:5) .*--key OTHER/.exec(said)?.[1]
  t.is(await team.knows('r', 'web.invite', 5), 'a revoke', 'nothing has changed')
  await team.say('a', `${remedy} --key a --alone`)
  team.share('a', 'r')
  await team.say('r', commit)
  t.is(await team.knows('r', 'web.invite', 5), 'a revoke')
})

test('a stolen key is removed with its revocations, however many follow', slow, async (t) => {
  const team = await found(t)
  await team.say('a', 'revoke file:web.invite:1 --alone')
  team.share('a', 'r')
  const said = await team.say('r', `${removal} --drop-revocations`)
  t.ok(said.includes('this trust ends 2 revocations by "b"'), said)
  const answers = await team.sign('t2', 'r')
  await team.say('b', 'revoke file:web.invite --alone')
  team.share('b', 'r')
  await team.must('r', 'commit', 'file:t2.req', ...answers, '--alone')
  t.alike(await team.revoked('r'), ['nothing', 'nothing'])
  t.is(await team.knows('r', 'web.invite', 1), 'a revoke', "another key's revocation")
})

test('a rotation keeps them, if the key is not stolen', slow, async (t) => {
  for (const isStolen of [false, true]) {
    const team = await found(t)
    await team.say('r', 'keys new --label c -o file:c.card')
    const flag = isStolen ? ' --drop-revocations' : ''
    await team.say('r', `trust rotate --drop b --add file:c.card -o file:t2.req --alone${flag}`)
    t.alike(await team.revoked('r'), isStolen ? ['nothing', 'nothing'] : listed)
  }
})

test('a trust that is already signed can end the revocations that it lacks', slow, async (t) => {
  const team = await found(t)
  await team.say('r', removal)
  const commit = `commit file:t2.req ${(await team.sign('t2', 'r')).join(' ')} --alone`
  await team.say('b', 'revoke file:web.invite:5 --alone')
  team.share('b', 'r')
  t.ok((await team.say('r', commit, 10)).includes('add --drop-revocations'))
  t.ok((await team.say('r', `${commit} --json`, 10)).includes('"code":"ORPHANS_REVOCATION"'))
  await team.say('r', `${commit} --drop-revocations`)
  t.is(await team.knows('r', 'web.invite', 5), 'nothing')
  t.alike(await team.revoked('r'), listed, 'those that it lists stay')
})
