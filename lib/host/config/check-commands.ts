/** Finds the variables and commands of a configuration with which no program could start. */
import {
  argumentBytes,
  argumentsProblem,
  environmentBytes,
  textProblem
} from '../../core/base/command-limits.ts'
import { commandBytesMax, environmentBytesMax, localVariablesMax } from '../../core/base/limits.ts'
import { formatSize } from '../../core/base/units.ts'
import { pathPlaceholders } from '../../core/records/ota-json/commands.ts'
import type { NodeConfig } from './schema.ts'

interface Problem {
  readonly key: string
  readonly text: string
}

/** Stands for the path of a placeholder, which depends on the home and the release. */
const longPath = '/'.repeat(256)

function withLongPaths(text: string): string {
  return text.replaceAll(pathPlaceholders, longPath)
}

/** Takes the configuration with the variables of its environment file. */
export function commandProblems({ app, hooks }: NodeConfig): readonly Problem[] {
  const probes = app.health.flatMap((probe) => ('run' in probe ? [probe.run] : []))
  const withArgs = [...(app.command ?? ['program']), ...app.args]
  const commands = [
    ['app.command', app.command?.map(withLongPaths)],
    ['app.args', app.args.length === 0 ? null : withArgs.map(withLongPaths)],
    ...probes.map((argv) => ['app.health', argv.map(withLongPaths)] as const),
    ['hooks.available', hooks.available],
    ['hooks.idle', hooks.idle],
    ['hooks.before', hooks.before],
    ['hooks.after', hooks.after],
    ['hooks.finally', hooks.finally]
  ] as const
  return [
    ...variableProblems(app).map((text) => ({ key: 'app.env', text })),
    ...commands.flatMap(([key, argv]) => {
      const text = argv && commandProblem(argv, key === 'app.command' || key === 'app.args')
      return text ? [{ key, text }] : []
    })
  ]
}

/** Only the launcher limits the number of arguments. */
function commandProblem(argv: readonly string[], isCounted: boolean): string | null {
  const bytes = argumentBytes(argv)
  if (bytes > commandBytesMax) return `the command ${exceeds(bytes, commandBytesMax)}`
  if (isCounted) return argumentsProblem(argv)
  const [program = ''] = argv
  return argv.map((text) => argumentsProblem([program, text])).find(Boolean) ?? null
}

function variableProblems({ env, literalEnv = [] }: NodeConfig['app']): readonly string[] {
  const filled = Object.entries(env).map(
    ([name, value]) => [name, literalEnv.includes(name) ? value : withLongPaths(value)] as const
  )
  const problems = filled.flatMap(([name, value]) => {
    const problem = textProblem(value, name)
    const note = value === env[name] ? '' : ', counting 256 bytes for each placeholder'
    return problem === null ? [] : [`the variable ${name.slice(0, 64)} ${problem}${note}`]
  })
  if (filled.length > localVariablesMax) {
    problems.push(`${filled.length} variables, at most ${localVariablesMax}`)
  }
  const bytes = environmentBytes(Object.fromEntries(filled))
  if (bytes > environmentBytesMax) {
    const text = `the environment ${exceeds(bytes, environmentBytesMax)}`
    problems.push(`${text}; put large values in files in the home's folder "config"`)
  }
  return problems
}

function exceeds(bytes: number, max: number): string {
  return `takes ${bytes} bytes, at most ${max} (${formatSize(max)})`
}
