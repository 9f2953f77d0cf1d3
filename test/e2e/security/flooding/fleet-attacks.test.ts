import test from 'brittle'
import { simulateAttack, fleetAttacks } from '../../../security/flooding/fleet-attacks.ts'

/** `npm run suite -- siege` runs the same attacks on thousands of nodes. */
for (const siege of fleetAttacks) {
  test(`S37 ${siege.name}`, (t) => {
    const { honest, open, reached, medianMs, lastMs } = simulateAttack(siege, 240, 1)
    t.comment(`${open} of ${honest} open; median ${medianMs} ms, last ${lastMs} ms`)
    t.ok(open >= siege.openShare * honest, `${open} of ${honest} have an honest path to the author`)
    t.is(reached, open, 'each of these has the statement')
  })
}
