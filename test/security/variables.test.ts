/** Who can read and change a channel's variables. Each test has the side that is refused. */
import { readFileSync, writeFileSync } from 'node:fs'
import test, { type TestContext } from 'brittle'
import { decodeInviteFile } from '../../lib/core/records/signer-exchange.ts'
import { limitToChannel } from '../../lib/core/trust/private/channel-boxes.ts'
import { currentGroup } from '../../lib/core/trust/private/current-group.ts'
import {
  decodeSlotKeys,
  deriveSlotKeys,
  encodeSlotKeys
} from '../../lib/core/trust/private/key-tree.ts'
import { openValues } from '../../lib/core/trust/private/variable-values.ts'
import type { TrustState } from '../../lib/core/trust/state/trust-state.ts'
import { channelChanges } from '../../lib/core/trust/state/variable-changes.ts'
import { tryDecodeZ32 } from '../../lib/core/trust/z32.ts'
import { openContext } from '../../lib/publisher/open-context.ts'
import { requireAuthority } from '../../lib/publisher/trust-store.ts'
import { useFastKeyDerivation } from '../support/cli/in-process-cli.ts'
import { filesWith, PrivateTeam } from '../support/cli/private-team.ts'

useFastKeyDerivation()

async function found(t: TestContext) {
  const team = await PrivateTeam.create(t)
  await team.initSolo()
  const run = (...args: string[]) => team.run('a', ...args, '-y')
  const state = async (): Promise<TrustState> =>
    (await requireAuthority(openContext(team.person('a').home, {}))).trustState
  const keysOf = (invite: string, slot: number) =>
    deriveSlotKeys(decodeInviteFile(tryDecodeZ32(readFileSync(team.file(invite), 'utf8'))!), slot)
  return {
    team,
    run,
    state,
    keysOf,
    set: async (name: string, value: string, ...flags: string[]) => {
      writeFileSync(team.file('value'), value)
      return await run('env', 'set', name, 'file:value', '--alone', ...flags)
    },
    /** The first value of each change, as a node in that slot reads it. */
    read: async (invite: string, slot: number, channel = 'stable') => {
      const trustState = await state()
      const { changes } = channelChanges(trustState, channel)
      return changes.map(
        ({ body }) => openValues(trustState, body, keysOf(invite, slot))?.[0] ?? null
      )
    }
  }
}

test('values are in no file, bundle, mirror or output of the publisher', async (t) => {
  const { team, run, set, read } = await found(t)
  const secret = 'Vb7qK2xWm9Lp4Ts'
  const request = team.file('env.req')
  const outputs = [await set('TOKEN', `${secret}\n`, '-o', request, '--verbose')]
  await team.release('1.0.0')
  for (const args of [
    ['env', 'ls', '--alone'],
    ['log', '--json'],
    ['review', request],
    ['env', 'set', `A=${secret}`],
    ['env', 'set', 'A', secret]
  ])
    outputs.push(await run(...args))
  await run('export', '-o', 'file:all.bundle')
  await run('export', '--mirror', 'file:mirror')
  t.alike(
    outputs.map(({ exit }) => exit),
    [0, 0, 0, 0, 2, 2]
  )
  t.ok(outputs[1]!.stdout.includes('TOKEN'))
  t.absent(JSON.stringify(outputs).includes(secret))
  t.alike(filesWith(team.file(''), secret), [team.file('value')])
  t.alike(await read('first.invite', 0), [secret], 'a member reads it, without the line ending')
})

test('a revoked machine reads no later value, and revoke names what to rotate', async (t) => {
  const { run, set, state, keysOf, read, team } = await found(t)
  await set('TOKEN', 'old', '-o', team.file('1.req'))
  const before = await state()
  const { stderr } = await run('revoke', 'file:first.invite:3', '--alone')
  t.ok(/rotate TOKEN with: ota-publish env set .*NAME/.test(stderr), stderr)
  await set('TOKEN', 'new', '-o', team.file('2.req'))
  const after = await state()
  const withOldRecords = { ...after, held: new Map([...before.held, ...after.held]) }
  const [, later] = channelChanges(after, 'stable').changes
  t.is(openValues(withOldRecords, later!.body, keysOf('first.invite', 3)), null)
  t.alike(await read('first.invite', 4), ['old', 'new'])
})

test('an invite for staging reads no value of production, not even an earlier one', async (t) => {
  const { run, set, read, team } = await found(t)
  await set('TOKEN', 'production', '-o', team.file('1.req'))
  await set('TOKEN', 'staging', '--channel', 'staging', '-o', team.file('2.req'))
  await run('invite', '--env', 'staging', '--slots', '4', '-o', 'file:staging.invite')
  await run('invite', '-o', 'file:later.invite')
  await run('revoke', 'file:first.invite:1', '--alone')
  const { stdout } = await set('OTHER', 'more', '-o', team.file('3.req'))
  t.ok(/readable by: me; the holders of 2 invites .*, and their nodes on stable/.test(stdout))
  t.ok(/not readable by: the nodes of 1 invite/.test(stdout))
  t.alike(await read('staging.invite', 0), [null, null])
  t.alike(await read('staging.invite', 0, 'staging'), ['staging'])
  t.alike(await read('later.invite', 0), ['production', 'more'])
  const { stderr } = await run('revoke', 'file:staging.invite:2', '--alone')
  t.alike(stderr.match(/rotate .* with/g), ['rotate TOKEN with'])
})

test('a node keeps only the keys of its channel, and reads it after any rekey', async (t) => {
  const { run, set, state, keysOf, team } = await found(t)
  await run('invite', '--slots', '65535', '-o', 'file:large.invite')
  await run('invite', '-o', 'file:single.invite')
  await run('invite', '--env', 'stable', '--env', 'staging', '-o', 'file:both.invite')
  const before = await state()
  const slots = [
    ['first.invite', 0],
    ['large.invite', 7],
    ['large.invite', 65_534],
    ['single.invite', 0],
    ['both.invite', 0]
  ] as const
  const stored = slots.map(([invite, slot]) =>
    encodeSlotKeys(limitToChannel(before, keysOf(invite, slot), 'staging')!)
  )
  await set('TOKEN', 'production', '-o', team.file('1.req'))
  await set('TOKEN', 'first', '--channel', 'staging', '-o', team.file('2.req'))
  for (const slot of [1, 2, 3]) await run('revoke', `file:first.invite:${slot}`, '--alone')
  await set('OTHER', 'later', '--channel', 'staging', '-o', team.file('3.req'))
  const after = await state()
  t.is(currentGroup(after).tag, 'usable')
  for (const [index, bytes] of stored.entries()) {
    const read = (channel: string) =>
      channelChanges(after, channel).changes.map(
        ({ body }) => openValues(after, body, decodeSlotKeys(bytes)!)?.[0] ?? null
      )
    t.alike(
      [read('staging'), read('stable')],
      [['first', 'later'], [null]],
      slots[index]!.join(':')
    )
  }
})

test('sealed values cannot be moved to another name or channel', async (t) => {
  const { set, state, keysOf, team } = await found(t)
  await set('TOKEN', 'secret', '-o', team.file('1.req'))
  const trustState = await state()
  const { body } = channelChanges(trustState, 'stable').changes[0]!
  const opens = (fields: object) =>
    openValues(trustState, { ...body, ...fields }, keysOf('first.invite', 0))
  t.alike(opens({}), ['secret'])
  t.is(opens({ edits: [{ name: 'GREETING', action: 'set' }] }), null)
  t.is(opens({ channel: 'staging' }), null)
})

test('one key of two changes nothing, and the other can compare the values', async (t) => {
  const { run, set, state, team } = await found(t)
  await run('keys', 'new', '--label', 'ben', '-o', 'file:ben.card')
  await run(
    'trust',
    'propose',
    '--add',
    'release=file:ben.card',
    '--need',
    'release=2',
    '-o',
    'file:t.req',
    '--alone'
  )
  const [request, values] = [team.file('1.req'), team.file('own.env')]
  t.is((await set('TOKEN', 'secret', '--key', 'me', '-o', request)).exit, 10)
  t.alike(channelChanges(await state(), 'stable').changes, [])
  const sign = async (text: string) => {
    writeFileSync(values, text)
    return (await run('sign', request, '--key', 'ben', '--values', values, '-o', 'file:ben.sig'))
      .exit
  }
  t.alike([await sign('TOKEN=other'), await sign('TOKEN=secret')], [15, 0])
  t.is((await run('commit', request, 'file:ben.sig', '--alone')).exit, 0)
  t.is(channelChanges(await state(), 'stable').changes.length, 1)
})

test('a change that was drafted before a revocation is not published', async (t) => {
  const { run, team } = await found(t)
  writeFileSync(team.file('value'), 'secret')
  await run('env', 'set', 'TOKEN', 'file:value', '-o', 'file:1.req')
  await run('sign', 'file:1.req', '-o', 'file:1.sig')
  await run('revoke', 'file:first.invite:3', '--alone')
  const { exit, stderr } = await run('commit', 'file:1.req', 'file:1.sig', '--alone')
  t.alike([exit, /set them again/.test(stderr)], [12, true])
})

test('variables outlast a rotation of their signer, but not a raised epoch', async (t) => {
  const { run, set, read, state, team } = await found(t)
  await set('TOKEN', 'secret', '-o', team.file('1.req'))
  await run('keys', 'new', '--label', 'next', '-o', 'file:next.card')
  const rotated = await run(
    'trust',
    'rotate',
    '--drop',
    'me',
    '--add',
    'file:next.card',
    '--planned',
    '-o',
    'file:t.req',
    '--alone'
  )
  t.is(rotated.exit, 0)
  t.alike(await read('first.invite', 0), ['secret'])
  const { stderr } = await run('trust', 'propose', '--raise-epoch', '-o', 'file:t.req', '--alone')
  t.ok(/the variables of stable lose their quorum/.test(stderr))
  const { changes, isComplete } = channelChanges(await state(), 'stable')
  t.alike([changes.length, isComplete], [0, false])
  await set('TOKEN', 'again', '--key', 'next', '-o', team.file('2.req'))
  t.alike(
    [await read('first.invite', 0), channelChanges(await state(), 'stable').isComplete],
    [['again'], true]
  )
})

test('bad input is refused before anything is signed', async (t) => {
  const { run, set, state, team } = await found(t)
  const imported = async (text: string) => {
    writeFileSync(team.file('app.env'), text)
    return await run('env', 'import', 'file:app.env', '--alone', '-o', 'file:1.req')
  }
  const results: [RegExp, Awaited<ReturnType<typeof run>>][] = [
    [/reserved/, await set('NODE_OPTIONS', '--require=x')],
    [/letters, digits/, await set('A-B', 'x')],
    [/is empty/, await set('A', '\n')],
    [/zero byte/, await set('A', 'abcd\0efg')],
    [/at most 11/, await set('A', 'x'.repeat(12_000))],
    [/sets no variable/, await imported('# nothing\n')],
    [/app.env:2: expected NAME=value/, await imported('A=1\nhunter2\n')],
    [/has no variable B/, await run('env', 'unset', 'B', '--alone')]
  ]
  for (const [pattern, { exit, stderr }] of results)
    t.ok(exit !== 0 && pattern.test(stderr) && !stderr.includes('hunter2'), stderr)
  t.alike(channelChanges(await state(), 'stable').changes, [])
  t.is(
    (await set('A', 'x'.repeat(11_200), '-o', team.file('1.req'))).exit,
    0,
    'just below the limit'
  )
})

test('a trust in which each key may release alone is renewed without the flag', async (t) => {
  const { run } = await found(t)
  await run('keys', 'new', '--label', 'ci', '-o', 'file:ci.card')
  const propose = async (...flags: string[]) =>
    (await run('trust', 'propose', ...flags, '-o', 'file:t.req', '--alone')).exit
  const add = ['--add', 'release=file:ci.card']
  t.alike(
    [await propose(...add), await propose(...add, '--allow-split'), await propose()],
    [2, 0, 0]
  )
  t.is(await propose('--add', 'root=file:ci.card'), 2, 'the choice covers only that role')
})

test('env undo signs the previous values as a new change', async (t) => {
  const { team, run, set, state, keysOf } = await found(t)
  const undo = (file: string) => run('env', 'undo', '--alone', '-o', team.file(file))
  const last = async () => {
    const trustState = await state()
    const { body } = channelChanges(trustState, 'stable').changes.at(-1)!
    const values = openValues(trustState, body, keysOf('first.invite', 4))!
    return [body.seq, ...body.edits.map(({ name, action }, i) => `${action} ${name}=${values[i]}`)]
  }
  t.ok(/stable has no variables/.test((await undo('0.req')).stderr))
  await set('TOKEN', 'monday', '-o', team.file('1.req'))
  await run('revoke', 'file:first.invite:3', '--alone')
  writeFileSync(team.file('two.env'), 'TOKEN=tuesday\nADDED=1\n')
  await run('env', 'import', 'file:two.env', '--alone', '-o', team.file('2.req'))
  const undone = await undo('3.req')
  t.alike(await last(), [3, 'set TOKEN=monday', 'unset ADDED='], 'also under an earlier key')
  t.absent(JSON.stringify(undone).includes('monday'))
  await undo('4.req')
  t.alike(await last(), [4, 'set TOKEN=tuesday', 'set ADDED=1'], 'a second undo reverses the first')
})

test('a change names the channels that keep a variable of the same name', async (t) => {
  const { team, set } = await found(t)
  await set('PASSWORD', 'old', '--channel', 'mailer', '-o', team.file('1.req'))
  const { stderr } = await set('PASSWORD', 'new', '-o', team.file('2.req'))
  t.ok(/channel mailer keeps its own PASSWORD.*--channel mailer/.test(stderr), stderr)
  t.absent(/mailer/.test((await set('OTHER', 'new', '-o', team.file('3.req'))).stderr))
})

test('--force puts a change in force without a trial, and says so to its signers', async (t) => {
  const { team, run, set } = await found(t)
  await set('LOG_LEVEL', 'debug', '--force', '-o', team.file('1.req'))
  t.ok(/LOG_LEVEL .* in force/.test((await run('env', 'ls', '--alone')).stdout))
  const { stdout } = await run('review', team.file('1.req'))
  t.ok(/without a trial/.test(stdout) && !/unknown field/.test(stdout), stdout)
})
