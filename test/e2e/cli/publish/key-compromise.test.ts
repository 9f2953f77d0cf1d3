// Tests recovery from key theft with three signers and three real nodes. After a routine rotation,
// a thief with a release quorum publishes the highest sequence number. The root role then replaces
// the keys and raises the epoch.
import test from 'brittle'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Fleet } from '../../../demo/fleet.ts'
import {
  writeAppRelease,
  createFleetEnvironment,
  plan,
  runs,
  until
} from '../../../support/fleet/test-fleet.ts'
import { TranscriptSigners } from '../../../support/cli/transcript-signers.ts'
import { useFastKeyDerivation, errorOf } from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

const online = { online: true }

test(
  'three signers recover their network after a release quorum is stolen',
  { timeout: 600_000 },
  async (t) => {
    const startedMs = performance.now()
    const { root, bootstrap, layFleet } = await createFleetEnvironment(t, 3)
    const signers = new TranscriptSigners(root, bootstrap)
    t.teardown(() => {
      for (const line of signers.transcript) t.comment(line)
      t.comment(`${signers.transcript.length} lines in ${secondsSince(startedMs)} s`)
    })
    for (const signer of ['ana', 'ben', 'cem', 'thief']) {
      signers.join(signer)
      writeFileSync(join(signers.folder(signer), 'quick.json'), JSON.stringify(plan))
    }
    await createNetwork(signers)
    await firstRelease(signers, root)
    const fleet = await layFleet(join(signers.folder('cem'), 'demo.invite'))
    await install(signers, fleet)

    signers.comment('Cem replaces his signing key and keeps his enrolment key.')
    await signers.must('cem', 'keys new --label cem-2')
    signers.send('cem', ['ana'], 'cem-2.card')
    await signers.must('ana', 'trust rotate --drop cem --add cem-2.card -o t2.req')
    signers.send('ana', ['ben', 'cem'], 't2.req')
    await signers.must('ben', 'trust review t2.req')
    const t2 = await collectSignatures(signers, 't2', {
      ana: ['ana'],
      ben: ['ben'],
      cem: ['cem', 'cem-2']
    })
    const rotation = await signers.run(
      'ana',
      `trust commit t2.req ${t2} --seeds 1 --timeout 2m`,
      online
    )
    t.is(rotation.exit, 0, errorOf(rotation))
    signers.send('ana', ['cem'], ...t2.split(' '))
    await signers.must('cem', `trust commit t2.req ${t2} --alone`)
    await waitFor(fleet, 'trust 2', () =>
      fleet.members.every(({ status }) => status?.trust?.version === 2)
    )
    t.pass('one signer is replaced, and every node follows')

    await theft(signers, root, fleet)
    t.ok(fleet.members.some(runs({ label: '999999.0.0' })), 'a stolen quorum can release')
    const seized = await signers.run('thief', 'trust commit t3.req t3.ana.sig t3.ben.sig --alone')
    t.is(seized.exit, 10, 'and cannot change keys: root needs three')

    await recover(signers)
    const t3 = await collectSignatures(signers, 't3', {
      ana: ['ana', 'ana-2'],
      ben: ['ben', 'ben-2'],
      cem: ['cem-2']
    })
    const recovery = await signers.run(
      'ana',
      `trust commit t3.req ${t3} --seeds 1 --timeout 2m`,
      online
    )
    t.is(recovery.exit, 0, errorOf(recovery))
    t.ok(recovery.stderr.includes('epoch 2 ends'))

    const { label } = await writeAppRelease({ root }, '2.0.0')
    signers.comment('A normal release, signed by two of the new keys.')
    await signers.must('ana', `pack ${join(root, 'releases', label)} -o r2.pack`)
    await signers.must(
      'ana',
      'propose r2.pack --channel stable --kind code --plan quick.json --nodes 3 -o r2.req'
    )
    const r2 = await collectSignatures(signers, 'r2', { ana: ['ana-2'], cem: ['cem-2'] })
    const done = await signers.run('ana', `commit r2.req ${r2} --seeds 3 --timeout 3m`, online)
    t.is(done.exit, 0, errorOf(done))
    await waitFor(fleet, 'the normal release', () => fleet.members.every(runs({ label })))
    const trusts = fleet.members.map(({ status }) => status?.trust?.version)
    t.alike(trusts, [3, 3, 3])
    t.pass('every node runs 2.0.0: nothing had to be reset by hand')
  }
)

async function waitFor(fleet: Fleet, description: string, reached: () => boolean): Promise<void> {
  await until(fleet, description, reached, 180_000)
}

function secondsSince(startedMs: number): number {
  return Math.round((performance.now() - startedMs) / 1_000)
}

async function createNetwork(signers: TranscriptSigners): Promise<void> {
  signers.comment('Each makes a key and sends the card; any 2 release, all 3 together change keys.')
  for (const signer of ['ana', 'ben', 'cem'])
    await signers.must(signer, `keys new --label ${signer}`)
  await signers.must('cem', 'keys new --label door')
  signers.send('ben', ['ana'], 'ben.card')
  signers.send('cem', ['ana'], 'cem.card', 'door.card')
  const cards = '--card ana.card --card ben.card --card cem.card --enroller door.card'
  await signers.must('ana', `init --name demo ${cards} --root 3 --release 2 -o t1.req`)
  signers.send('ana', ['ben', 'cem'], 't1.req')
  await signers.must('ben', 'review t1.req')
  const t1 = await collectSignatures(signers, 't1', {
    ana: ['ana'],
    ben: ['ben'],
    cem: ['cem', 'door']
  })
  await signers.must('ana', `commit t1.req ${t1}`)
  signers.comment('Cem joins offline by committing the same trust and answers.')
  signers.send('ana', ['cem'], ...t1.split(' '))
  await signers.must('cem', `commit t1.req ${t1}`)
  await signers.must('cem', 'invite --slots 3 --key door -o demo.invite')
}

async function firstRelease(signers: TranscriptSigners, root: string): Promise<void> {
  const { folder } = await writeAppRelease({ root }, '1.0.0')
  signers.comment('The first release: Ben rebuilds it before he signs.')
  await signers.must('ana', `pack ${folder} -o r1.pack`)
  await signers.must(
    'ana',
    'propose r1.pack --channel stable --kind code --plan quick.json -o r1.req'
  )
  signers.send('ana', ['ben'], 'r1.req')
  await signers.must('ben', `sign r1.req --build ${folder} -o r1.ben.sig`)
  signers.send('ben', ['ana'], 'r1.ben.sig')
  const short = await signers.run('ana', 'commit r1.req r1.ben.sig --alone')
  if (short.exit !== 10) throw new Error('expected one of two signatures to be rejected')
  await signers.must('ana', 'sign r1.req -o r1.ana.sig')
  await signers.must('ana', 'commit r1.req r1.ana.sig r1.ben.sig --alone')
}

/** Seeds until all three nodes run the first release. */
async function install(signers: TranscriptSigners, fleet: Fleet): Promise<void> {
  const stop = await signers.start('ana', 'seeding', 'seed')
  for (const member of fleet.members) fleet.start(member)
  await waitFor(fleet, 'first install', () => fleet.members.every(runs({ label: '1.0.0' })))
  await stop()
}

async function theft(signers: TranscriptSigners, root: string, fleet: Fleet): Promise<void> {
  signers.comment('A thief has the keys of Ana and Ben, and their pass phrases.')
  for (const signer of ['ana', 'ben']) {
    await signers.must(signer, `keys export --label ${signer} -o ${signer}.key`)
    signers.send(signer, ['thief'], `${signer}.key`)
    await signers.must('thief', `keys import ${signer}.key`)
  }
  const { folder } = await writeAppRelease({ root }, '999999.0.0')
  const followed = await signers.must('ana', 'join')
  await signers.must('thief', `join ${followed.stdout.trim()} --timeout 2m`, online)
  await signers.must('thief', `pack ${folder} -o bad.pack`)
  const number = '--label 999999.0.0 --seq 4294967295 --plan quick.json --nodes 3'
  await signers.must('thief', `propose bad.pack --channel stable --kind code ${number} -o bad.req`)
  await signers.must('thief', 'sign bad.req')
  const answers = 'bad.ana.sig bad.ben.sig'
  await signers.must('thief', `commit bad.req ${answers} --seeds 1 --timeout 2m`, online)
  await waitFor(fleet, 'the stolen release', () =>
    fleet.members.some(runs({ label: '999999.0.0' }))
  )
  await signers.must('thief', 'trust revoke cem-2 --need root=2 --need release=2 -o t3.req')
  await signers.must('thief', 'sign t3.req')
}

async function recover(signers: TranscriptSigners): Promise<void> {
  signers.comment('The three agree by telephone: new keys for Ana and Ben, and a new epoch.')
  for (const signer of ['ana', 'ben']) await signers.must(signer, `keys new --label ${signer}-2`)
  signers.send('ben', ['ana'], 'ben-2.card')
  const changes = ['root', 'release', 'brake'].flatMap((role) =>
    ['ana', 'ben'].map((signer) => `--drop ${role}=${signer} --add ${role}=${signer}-2.card`)
  )
  await signers.must('ana', `trust propose ${changes.join(' ')} --raise-epoch -o t3.req`)
  signers.send('ana', ['ben', 'cem'], 't3.req')
  await signers.must('cem', 'trust review t3.req')
}

/** Signs with the given keys and sends the answers to Ana. Returns the file names for `commit`. */
async function collectSignatures(
  signers: TranscriptSigners,
  name: string,
  keys: Readonly<Record<string, readonly string[]>>
): Promise<string> {
  const answers: string[] = []
  for (const [signer, labels] of Object.entries(keys)) {
    if (signer !== 'ana') signers.send('ana', [signer], `${name}.req`)
    for (const label of labels) {
      const answer = `${name}.${label}.sig`
      await signers.must(signer, `sign ${name}.req --key ${label} -o ${answer}`)
      answers.push(answer)
    }
    if (signer !== 'ana')
      signers.send(signer, ['ana'], ...labels.map((label) => `${name}.${label}.sig`))
  }
  return answers.join(' ')
}
