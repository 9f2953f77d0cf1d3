import type { Finding } from '../../../host/doctor/findings.ts'
import { checkPackages } from '../../../host/doctor/packages.ts'
import type { Context, Outcome } from '../../frame/program.ts'
import { escapeText } from '../../frame/text.ts'

/** Says what was found; ends with `FAULTS_FOUND` if anything fails. */
export async function run(context: Context): Promise<Outcome> {
  const packages = await checkPackages()
  // The other checks import the addons, so a broken one would crash this process.
  const findings = packages.some(({ state }) => state === 'fail')
    ? packages
    : [...(await (await import('./checks.ts')).examineAll(context)), ...packages]
  for (const one of findings) {
    const next = one.next === null ? null : context.out.typed(one.next)
    context.out.result('finding', { ...one, next }, linesOf({ ...one, next }))
  }
  const of = (state: Finding['state']): number =>
    findings.filter((one) => one.state === state).length
  const data = { ok: of('ok'), warn: of('warn'), fail: of('fail') }
  if (data.fail === 0) return { data }
  const count = data.fail === 1 ? 'one thing fails' : `${data.fail} things fail`
  return { data, code: 'FAULTS_FOUND', message: `${count}, see above` }
}

function linesOf({ id, state, text, next }: Finding): readonly string[] {
  const line = `${state.padEnd(4)}  ${id.padEnd(10)}  ${escapeText(text)}`
  return next === null ? [line] : [line, `${' '.repeat(18)}${escapeText(next)}`]
}
