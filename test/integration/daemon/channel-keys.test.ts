/** A node keeps the keys of its own channel's variables, and needs its invite to move to another. */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { prepareHome } from '../../../lib/cli/node/setup/prepare-home.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { openValues } from '../../../lib/core/trust/private/variable-values.ts'
import { allChanges } from '../../../lib/core/trust/state/variable-changes.ts'
import { readInvite } from '../../../lib/core/trust/z32-file.ts'
import { emptyVariablesState } from '../../../lib/core/variables/state.ts'
import { openDaemonContext } from '../../../lib/daemon/context/context.ts'
import { checkChannelKeys, limitChannelKeys } from '../../../lib/daemon/membership/channel-keys.ts'
import { readConfig } from '../../../lib/host/config/read-config.ts'
import { VariablesStore } from '../../../lib/host/deploy/home/variables-store.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { parseSlotKeys } from '../../../lib/net/replica/slot-keys.ts'
import { useFastKeyDerivation } from '../../support/cli/in-process-cli.ts'
import { runNodeCli } from '../../support/cli/node-cli.ts'
import { PrivateTeam } from '../../support/cli/private-team.ts'

useFastKeyDerivation()

async function found(t: TestContext) {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  const [home, invite] = [team.file('node'), team.file('first.invite')]
  const file = join(home, 'ota-node.toml')
  await runNodeCli(['join', invite, '--home', home])
  await team.release('1.0.0')
  const set = async (channel: string): Promise<void> => {
    writeFileSync(team.file('value'), channel)
    const flags = ['--channel', channel, '--alone', '-y', '-o', `file:${channel}.req`]
    await team.run('a', 'env', 'set', 'TOKEN', 'file:value', ...flags)
    await team.run('a', 'export', '-o', `file:${channel}.bundle`)
    await runNodeCli(['import', team.file(`${channel}.bundle`), '--home', home])
  }
  for (const channel of ['stable', 'staging']) await set(channel)
  /** Returns what the keys on the disk can read afterwards, by any program. */
  const start = async (channel: string, flags = {}): Promise<readonly string[]> => {
    const { config } = await readConfig({
      file,
      named: false,
      env: {},
      flags: { channel, ...flags }
    })
    const context = await openDaemonContext(home, config, noop)
    await checkChannelKeys(context)
    await limitChannelKeys(context).close()
    const { trustState } = context.authority
    const texts = ['slot-keys', 'backup'].map((name) =>
      readFileSync(join(home, 'daemon/keys', name), 'utf8')
        .split(',')
        .at(-1)!
    )
    const values = texts.flatMap((text) =>
      allChanges(trustState).flatMap(
        ({ body }) => openValues(trustState, body, parseSlotKeys(text)!) ?? []
      )
    )
    return [...new Set(values)].toSorted()
  }
  return { home, file, invite, set, start }
}

test('without its invite, a node reads only the channel that it has joined', async (t) => {
  const { home, file, invite, start } = await found(t)
  t.alike(await start('staging'), ['staging'])
  t.alike(await start('stable'), ['stable'], 'it moves while the invite is there')
  const given = { file: await readInvite(realDisk(), invite), path: '/dev/stdin' }
  renameSync(invite, `${invite}.gone`)
  await t.exception(start('staging'), /joined for the channel stable, and needs its invite again/)
  t.alike(await start('stable'), ['stable'], 'the refusal has changed nothing')

  const settings = readFileSync(file, 'utf8')
  const setup = (channel: string) => {
    const text = `channel = "${channel}"\n${settings}`
    return prepareHome(realDisk(), {
      home,
      file,
      text,
      env: null,
      user: null,
      invite: given,
      slot: null
    })
  }
  const keys = readFileSync(join(home, 'daemon/keys/slot-keys'), 'utf8')
  await setup('stable')
  t.is(
    readFileSync(join(home, 'daemon/keys/slot-keys'), 'utf8'),
    keys,
    'a repeated setup adds no key'
  )
  await setup('staging')
  t.alike(await start('staging'), ['staging'])
})

test('a move to a channel without variables needs no invite, and stops no later start', async (t) => {
  const { home, invite, set, start } = await found(t)
  await start('staging')
  renameSync(invite, `${invite}.gone`)
  t.alike(await start('beta'), ['staging'], 'a mistyped channel loses no key')
  await set('beta')
  const store = await VariablesStore.open({ disk: realDisk(), log: noop, home, channel: 'beta' })
  await store.save(emptyVariablesState, undefined)
  t.alike(await start('beta'), ['staging'])
})

test('the keys stay whole while a failed self-update would return to 0.34.0', async (t) => {
  const { home, file, start } = await found(t)
  const [, network] = /network = "(.*)"/.exec(readFileSync(file, 'utf8'))!
  mkdirSync(join(home, 'self'))
  writeFileSync(join(home, 'self/packaged'), '0.34.0\n')
  t.alike(await start('staging', { self: { network } }), ['stable', 'staging'])
  writeFileSync(join(home, 'self/packaged'), '0.35.0\n')
  t.alike(await start('staging', { self: { network } }), ['staging'])
})
