// Tests the `ota-publish era` commands.
import test from 'brittle'
import { Signers } from '../../../support/cli/signers.ts'

const offline = ['--bootstrap', 'none', '--timeout', '1s']

test(
  'an era is announced, dated by force, moved and cancelled',
  { timeout: 240_000 },
  async (t) => {
    const signers = new Signers(await t.tmp())
    await signers.createSoloNetwork('a')
    const signAndCommit = async (file: string): Promise<void> => {
      await signers.sign('a', `${file}.req`, `${file}.sig`)
      await signers.must('a', 'commit', `${file}.req`, `${file}.sig`, '--alone')
    }
    const early = await signers.run('a', 'era', 'date', 'mesh-2', '--at', '8d', ...offline)
    t.is(early.exit, 2, 'an unannounced era cannot be dated')

    const announced = await signers.must('a', 'era', 'announce', 'mesh-2', '-o', 'announce.req')
    t.alike([announced['seq'], announced['bit']], [1, 0])
    await signAndCommit('announce')
    t.is(
      (await signers.run('a', 'era', 'announce', 'mesh-2')).exit,
      2,
      'the era is already announced'
    )

    const short = await signers.run('a', 'era', 'date', 'mesh-2', '--at', '8d', ...offline)
    t.is(short.exit, 40)
    t.ok(short.stderr.includes('needs 95 % of the fleet: no node has reported'))
    const soon = await signers.run(
      'a',
      'era',
      'date',
      'mesh-2',
      '--at',
      '6d',
      '--force',
      ...offline
    )
    t.is(soon.exit, 40)
    t.ok(soon.stderr.includes('requires 168 hours of notice'))
    const late = await signers.run(
      'a',
      'era',
      'date',
      'mesh-2',
      '--at',
      '400d',
      '--force',
      ...offline
    )
    t.ok(late.stderr.includes('the trust expires before'))

    await signers.must(
      'a',
      'era',
      'activate',
      'mesh-2',
      '--at',
      '8d',
      '--force',
      '-o',
      'date.req',
      ...offline
    )
    const review = await signers.run('a', 'review', 'date.req')
    t.ok(review.stdout.includes('forced: no minimum support'))
    await signAndCommit('date')
    t.ok((await signers.run('a', 'era', 'show', ...offline)).stdout.includes('begins '))

    await signers.must('a', 'era', 'cancel', 'mesh-2', '-o', 'cancel.req')
    await signAndCommit('cancel')
    t.ok((await signers.run('a', 'era', 'show', ...offline)).stdout.includes('cancelled'))
    const again = await signers.must('a', 'era', 'announce', 'mesh-2', '-o', 'again.req')
    t.is(again['seq'], 4, 'sequence numbers keep increasing')
  }
)
