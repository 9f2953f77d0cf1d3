import test from 'brittle'
import { exp, ln } from '../../../../../lib/core/rollout/analysis/sequential-test.ts'

test('ln and exp agree with the engine', (t) => {
  const steps = Array.from({ length: 1_000 }, (_, i) => i)
  const lnErrors = steps.map((i) => Math.abs(ln(1.02 ** i) - Math.log(1.02 ** i)))
  const expErrors = steps.map((i) => Math.abs(exp(1.5 - 0.7 * i) / Math.exp(1.5 - 0.7 * i) - 1))
  t.ok(Math.max(...lnErrors) < 1e-14)
  t.ok(Math.max(...expErrors) < 1e-12)
  t.alike([ln(1), exp(0), exp(-1e9), exp(-Infinity)], [0, 1, 0, 0])
})
