// A signer is replaced while a release is being rolled out.
import test from 'brittle'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { publish, tryPublish, type DemoSigner } from '../../demo/processes.ts'
import {
  installFirst,
  writeAppRelease,
  createTestFleet,
  phaseOf,
  plan,
  runs,
  until,
  type TestFleet
} from '../../support/fleet/test-fleet.ts'

const passphraseFlags = ['--passphrase-fd', '3']

test(
  'a rollout completes when a new trust replaces a signer midway',
  { timeout: 240_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 4)
    const { ceremony, fleet } = testbed
    const [first, second] = [
      await writeAppRelease(testbed, '1.0.0'),
      await writeAppRelease(testbed, '2.0.0')
    ]
    await installFirst(testbed, first)
    const d = await newSigner(testbed)
    const [a, c] = [ceremony.person(0), ceremony.person(2)]
    const t2 = ceremony.file('t2.req')
    const roles = ['root', 'release', 'brake']
    const card = ceremony.file('signer-d.card')
    const changes = roles.flatMap((role) => [
      '--drop',
      `${role}=signer-b`,
      '--add',
      `${role}=${card}`
    ])
    await publish(a, ['trust', 'propose', ...changes, '-o', t2])
    const answers = ['a', 'c'].map((signer) => ceremony.file(`t2.${signer}.sig`))
    await publish(a, ['sign', t2, ...passphraseFlags, '-o', answers[0]!])
    await publish(c, ['sign', t2, ...passphraseFlags, '-o', answers[1]!])

    const r2 = await ceremony.release(second, { plan, seeds: 2 })
    await until(fleet, 'the first node', () => fleet.members.some(runs(second)))
    const commit = [
      'commit',
      t2,
      ...answers,
      '--seeds',
      '2',
      '--timeout',
      '60s',
      ...ceremony.network
    ]
    const refused = await tryPublish(a, commit)
    t.is(refused.exit, 10)
    t.is(refused.final?.code, 'ORPHANS_RELEASE')
    t.ok(
      /leaves \w{8} \(stable\), \w{8} \(stable\) without quorum/.test(refused.final?.message ?? '')
    )
    t.ok(
      fleet.members.every(({ status }) => status?.trust?.version === 1),
      'nothing was published'
    )

    // The new signer co-signs the releases without joining. The signatures are committed with the
    // trust.
    const signed: string[] = []
    for (const index of [1, 2]) {
      const signature = ceremony.file(`r${index}.d.sig`)
      const request = ceremony.file(`r${index}.req`)
      await publish(d, ['sign', request, ...passphraseFlags, '-o', signature])
      signed.push(signature)
    }
    await publish(a, [...commit.slice(0, 2), ...signed, ...commit.slice(2)])
    await until(fleet, 'the second trust', () =>
      fleet.members.every(({ status }) => status?.trust?.version === 2)
    )
    await until(fleet, 'rollout', () =>
      fleet.members.every((member) => runs(second)(member) && phaseOf(member, r2) === 'completed')
    )
    t.pass('every node follows the second trust, upgraded, and saw the rollout end')
  }
)

/** Creates a fourth signer and exports the public card. */
async function newSigner({ root, ceremony }: TestFleet): Promise<DemoSigner> {
  const signer = { home: join(root, 'signer-d'), passphrase: 'pass phrase of signer-d' }
  await mkdir(signer.home)
  const card = ceremony.file('signer-d.card')
  await publish(signer, [
    'keys',
    'new',
    '--label',
    'signer-d',
    '--memory',
    '64MiB',
    ...passphraseFlags,
    '-o',
    card
  ])
  return signer
}
