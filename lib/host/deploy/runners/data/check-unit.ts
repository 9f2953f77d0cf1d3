/** Recognizes an `activate` command that failed because this host lacks its systemd unit. */
import { SECOND } from '../../../../core/base/units.ts'
import { systemPath } from '../../../sandbox/jail/system-mounts.ts'
import { runBounded } from '../../../system/run-bounded.ts'
import type { Requirement } from '../../requirements/requirement.ts'
import type { RunnerCheck } from '../../runner/runner.ts'

/** The unit that `systemctl` reports as missing in `output`. */
export function unitSuspects(output: string): readonly Requirement[] {
  const subject = /\bUnit (\w[\w@:.\\-]*) not found\./.exec(output)?.[1]
  return subject === undefined ? [] : [{ kind: 'runner', check: 'unit', subject }]
}

export const checkUnit: RunnerCheck = async (unit) => {
  const show = ['systemctl', 'show', '--value', '--property=LoadState', unit]
  const bounds = { cwd: '/', env: { PATH: systemPath }, timeMs: 4 * SECOND }
  if ((await runBounded(show, bounds)).output.trim() !== 'not-found') return null
  const text = `the unit ${unit} is not installed`
  return { reason: 'runtime', text, remedy: 'install it, and run: systemctl daemon-reload' }
}
