/** The `verify` section of `ota.json`: the release's own test of a running version. */
import { MINUTE } from '../../base/units.ts'
import { readStart, type CommandScope } from './commands.ts'
import type { Field } from './field.ts'
import type { Hook } from './types.ts'

export const verifySince = '0.22.0'

/** As long as the shortest measurement, so that a slow pass does not delay a rollout. */
const defaultTimeoutMs = 2 * MINUTE

export function readVerify(field: Field, scope: CommandScope): Hook {
  if (!field.isObject) field.fail('expected an object', 'for example: { "run": ["./smoke-test"] }')
  const get = field.object('run', 'timeout')
  const timeoutMs = get('timeout').or(defaultTimeoutMs, (value) => value.seconds(1, 3_600))
  return { run: readStart(get('run'), scope), timeoutMs }
}
