/** Reads the commands of a Procfile. */
import { escapeText } from '../../core/base/format-text.ts'
import { isReservedEnv } from '../../core/records/ota-json/commands.ts'
import { mainProcess } from '../../core/records/ota-json/process-names.ts'
import { processesMax } from '../../core/records/ota-json/process-section.ts'
import { guessOf, type Guess, type Port, type ProcessGuess } from './guess.ts'

/** A port written after an option that usually takes one. */
const literalPort =
  /(?<=(?:(?:^| )(?:--port|-p|-Dserver\.port|--server\.port|http\.server)[= ]|(?:^| )(?:-b|--bind|--listen|--addr|runserver)[= ](?:[\d.]*:|localhost:)?))\d{2,5}(?= |$)/
const portVariable = /\$PORT\b|\$\{PORT(?::?-(\d+))?\}/g
const word = /(?:[^\s"']|"[^"]*"|'[^']*')+/g

/** Hosting platforms start these only on request. */
const oneOffName = /^(?:console|shell|rake|migrate|migration|seed|setup|test|postdeploy)$/
/** A second scheduler would enqueue each job twice. */
const schedulerName = /(?:^|[_-])(?:(?:celery)?beat|clock|cron|scheduler)$/
const schedulerCommand = /\bcelery\b.* (?:beat|-B|--beat)(?: |$)|\b(?:clockwork|rqscheduler)\b/

/** Null if the file names no process. */
export function guessFromProcfile(text: string): Guess | null {
  // A line copied from a web page can have other kinds of spaces.
  const lines = text.split(/[\r\n]+/).map((line) => line.replaceAll(/\s/g, ' ').trim())
  const processes = new Map<string, string>()
  const unread: string[] = []
  for (const entry of lines.filter((line) => /^[^#]/.test(line))) {
    const [, key, value] = /^([\w-]+) *: *(\S.*)$/.exec(entry) ?? []
    if (key !== undefined && value !== undefined) processes.set(key, value)
    else
      unread.push(
        `The Procfile's line "${escapeText(entry)}" is not NAME: COMMAND, and is left out.`
      )
  }
  const name = processes.has('web') ? 'web' : [...processes.keys()].find((key) => key !== 'release')
  if (name === undefined) return null
  const line = processes.get(name) ?? ''
  const { command, port } = findPort(line, name === 'web')
  const others = [...processes].filter(([key]) => key !== name && key !== 'release')
  const { start, env } = splitCommand(withPython3(command), 'START_COMMAND')
  const release = releaseCommand(processes.get('release'))
  const further = furtherProcesses(others)
  const notes = [...unread, ...further.notes]
  return guessOf(start, { port, ...further, notes, ...release, env: { ...env, ...release.env } })
}

function furtherProcesses(
  lines: readonly (readonly [string, string])[]
): Pick<Guess, 'processes' | 'notes'> {
  const processes = new Map<string, ProcessGuess>()
  const notes: string[] = []
  for (const [key, line] of lines) {
    const name = key
      .toLowerCase()
      .replace(/^[_-]+/, '')
      .slice(0, 32)
    const isTaken = processes.has(name) || ['', 'all', mainProcess].includes(name)
    const obstacle = [
      oneOffName.test(name) && 'it is a command for a person: run it with "ota-node exec"',
      line.match(portVariable) !== null && 'only "start" gets a port',
      isTaken && 'its name is taken',
      processes.size === processesMax && `a release has at most ${processesMax}`
    ].find((reason) => reason !== false)
    if (obstacle !== undefined) {
      notes.push(`The Procfile's "${key}" is left out, since ${obstacle}.`)
      continue
    }
    const { start, env } = splitCommand(withPython3(line), 'PROCESS_COMMAND')
    const isSingle = schedulerName.test(name) || schedulerCommand.test(line)
    const own = Object.keys(env).length > 0 && { env }
    processes.set(name, { start, ...own, ...(isSingle && { servers: 'one' }) })
    if (isSingle) notes.push(`"${name}" seems to schedule jobs, so it runs on one node only.`)
  }
  if (processes.size === 0) return { notes }
  const stopNote =
    'A worker that is replaced gets 30 seconds to finish its job. Set "stop.timeout" if a job takes longer.'
  return { processes: Object.fromEntries(processes), notes: [...notes, stopNote] }
}

/** Stock servers have no `python`. */
function withPython3(command: string): string {
  return command.replaceAll(/(?<=^(?:\w+=\S* +)*|&& |; |exec )python(?= )/g, 'python3')
}

/** The command shares the app's environment, so its own variables stay on its command line. */
function releaseCommand(line: string | undefined): Partial<Pick<Guess, 'release' | 'env'>> {
  if (line === undefined) return {}
  const command = withPython3(line).replaceAll('${PORT}', '$PORT')
  const { start, env } = splitCommand(command, 'RELEASE_COMMAND')
  if ('RELEASE_COMMAND' in env) return { release: start, env }
  return { release: Object.keys(env).length > 0 ? ['sh', '-c', command] : start }
}

/** By convention, the `web` process listens on `PORT`. */
function findPort(line: string, isWeb: boolean): { command: string; port: Port } {
  const [variable] = line.matchAll(portVariable)
  const literal = variable === undefined && isWeb ? literalPort.exec(line)?.[0] : undefined
  const number = Number(variable?.[1] ?? literal ?? 0) || null
  const command = (literal === undefined ? line : line.replace(literalPort, '$PORT')).replaceAll(
    portVariable,
    '${PORT}'
  )
  const hasPort = isWeb || variable !== undefined
  return { command, port: hasPort ? { tag: 'proxied', number, isHttp: isWeb } : { tag: 'none' } }
}

/** Uses a shell only for a command that needs one. */
function splitCommand(command: string, variable: string): Pick<Guess, 'start' | 'env'> {
  const rest = command.replaceAll('${PORT}', '')
  // Nodes would take `${NAME}` and `{name}` in an argument for placeholders.
  if (/\$\{|\{[A-Za-z_]+\}/.test(rest) || command.length > 1_024) {
    return { start: ['sh', '-c', `eval "$${variable}"`], env: { [variable]: command } }
  }
  const words = (command.match(word) ?? []).map((text) =>
    text.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2')
  )
  const first = words.findIndex((text) => !/^[A-Za-z_]\w*=/.test(text))
  const settings = words
    .slice(0, first)
    .map((text) => [text.slice(0, text.indexOf('=')), text.slice(text.indexOf('=') + 1)] as const)
  const start = words.slice(words[first] === 'exec' ? first + 1 : first)
  const needsShell =
    first === -1 ||
    /[$`\\|&;<>()*?[~#]/.test(rest) ||
    /^\/|^$|\.\./.test(start[0] ?? '') ||
    settings.some(([name]) => isReservedEnv(name))
  return needsShell
    ? { start: ['sh', '-c', command], env: {} }
    : { start, env: Object.fromEntries(settings) }
}
