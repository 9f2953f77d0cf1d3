import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import test from 'brittle'
import {
  InProcessSigners,
  useFastKeyDerivation,
  loopback
} from '../../../support/cli/in-process-cli.ts'

useFastKeyDerivation()

test('a beacon shares its home with other commands', { timeout: 180_000 }, async (t) => {
  const signers = new InProcessSigners(await t.tmp())
  await signers.createNetwork(['a'], '--beacon', 'file:a.card')
  const home = signers.person('a')
  const beacon = ['beacon', 'run', '--key', 'a', '--timeout', '100ms', ...loopback]
  const stopBeacon = await home.start('beacon 1', ...beacon)
  t.is((await home.run(...beacon)).exit, 30, 'a key runs one beacon at a time')

  signers.writeBuild('build', '1.0.0')
  const { release } = await signers.must('a', 'release', 'file:build', '--alone')
  const mirror = signers.file('mirror')
  const stopSeed = await home.start('seeding', 'seed', '--mirror', mirror, ...loopback)
  const countMirrored = (): number => readdirSync(`${mirror}/evidence`).length
  const before = countMirrored()
  await home.must('brake', String(release), '--reason', 'look', '--alone')
  // The seeder finds the brake in the home and passes it on.
  while (countMirrored() === before) await sleep(50)
  await stopBeacon()

  const stopAgain = await home.start('beacon 2', ...beacon)
  await Promise.all([stopAgain(), stopSeed()])
  const { stdout } = await home.run('log')
  t.ok(/\bbrake\b/.test(stdout) && /\bbeacon\b/.test(stdout), stdout)
})
