// Tests the exit code and message of `ota-publish` usage errors.
import test from 'brittle'
import { Signers } from '../../../support/cli/signers.ts'
import { errorOf, hintOf } from '../../../support/cli/in-process-cli.ts'

test('usage errors are reported before any prompt or write', async (t) => {
  const signers = new Signers(await t.tmp())
  await signers.newKey('a')
  const init = ['init', '--name', 'demo']
  const card = ['--card', 'a.card']
  const cases: readonly [readonly string[], number, string][] = [
    [['keys', 'new'], 2, '--label is missing'],
    [['keys', 'new', '--label', 'B b'], 2, 'a passphrase is needed and there is no terminal'],
    [['keys', 'new', '--lable', 'b'], 2, 'unknown flag --lable'],
    [
      ['keys', 'new', '--label', 'b', '--memory', '1MiB'],
      2,
      '--memory must be 64MiB to 1GiB, got "1MiB"'
    ],
    [['comit', 'x'], 2, 'unknown command "comit"'],
    [[...init, '--root', '2'], 2, 'init needs a --card for every signer'],
    [[...init, ...card], 2, 'no enroller is specified'],
    [
      [...init, ...card, '--open', '--enroller', 'a.card'],
      2,
      '--open and --enroller are mutually exclusive'
    ],
    [
      [...init, ...card, '--open', '--root', '0'],
      2,
      '--root must be a whole number from 1 to 64, got "0"'
    ],
    [
      [...init, ...card, '--open', '--root', '1.5'],
      2,
      '--root must be a whole number from 1 to 64, got "1.5"'
    ],
    [[...init, ...card, '--open', '--root', '2'], 2, 'role root needs 2 of 1 keys'],
    [[...init, '--solo', ...card], 2, '--solo and --card are mutually exclusive'],
    [['init', ...card, '--open'], 2, '--name is missing'],
    [
      ['propose', 'x.pack', '--channel', 'c', '--kind', 'code'],
      12,
      'this home has not joined a network'
    ],
    [['commit', 'none.req'], 2, 'there is no file none.req'],
    [['review', 'a.card'], 11, 'a.card is a card file, need a request file'],
    [['join', 'nonsense'], 2, '"nonsense" is not a join string']
  ]
  const results = await Promise.all(cases.map(async ([args]) => await signers.run('a', ...args)))
  for (const [index, [args, exit, message]] of cases.entries()) {
    const result = results[index]!
    t.is(result.exit, exit, args.join(' '))
    t.is(errorOf(result), message)
    t.is(result.stdout, '')
  }
})

test('a threshold that two disjoint groups can meet needs --allow-split (S95)', async (t) => {
  const signers = new Signers(await t.tmp())
  for (const label of ['a', 'b']) await signers.newKey(label)
  const init = ['init', '--name', 'demo', '--card', 'a.card', '--card', 'b.card', '--open']
  const split = await signers.run('a', ...init, '--release', '1', '--json')
  t.is(split.exit, 2)
  t.is(split.lines.at(-1)?.code, 'SPLIT_QUORUM')
  t.is(hintOf(split), 'use at least 2, or pass --allow-split to let each key sign alone')
  const allowed = await signers.run('a', ...init, '--release', '1', '--allow-split')
  t.is(allowed.exit, 0)
  const strict = await signers.run('a', ...init)
  t.ok(strict.stderr.includes('role root needs all 2 keys: losing one disables it permanently'))
})
