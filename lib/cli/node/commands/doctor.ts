import { checkPackages } from '../../../daemon/doctor/package-checks.ts'
import type { CommandContext, CommandResult } from '../../shared/program.ts'
import { escapeText, pluralize } from '../../../core/base/format-text.ts'
import type { Finding } from '../../../host/deploy/diagnostics/finding.ts'

/** `ota-node doctor`: prints the findings, and fails with `FAULTS_FOUND` if any check failed. */
export async function run(context: CommandContext): Promise<CommandResult> {
  const packages = await checkPackages()
  // The other checks import the addons, so a broken one would crash this process.
  const findings = packages.some(({ state }) => state === 'fail')
    ? packages
    : [...(await (await import('./doctor-checks.ts')).runChecks(context)), ...packages]
  for (const { forOthers, ...finding } of findings) {
    const next = finding.next && context.out.completeHints(finding.next, forOthers)
    const line = `${finding.state.padEnd(4)}  ${finding.id.padEnd(10)}  ${escapeText(finding.text)}`
    const remedy = next === null ? [] : [`${' '.repeat(18)}${escapeText(next)}`]
    context.out.result('finding', { ...finding, next }, [line, ...remedy])
  }
  const countByState = (state: Finding['state']): number =>
    findings.filter((finding) => finding.state === state).length
  const data = { ok: countByState('ok'), warn: countByState('warn'), fail: countByState('fail') }
  if (data.fail === 0) return { data }
  return {
    data,
    code: 'FAULTS_FOUND',
    message: `${pluralize(data.fail, 'check')} failed, see above`
  }
}
