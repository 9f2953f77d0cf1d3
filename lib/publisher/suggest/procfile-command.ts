/** Turns the shell command of a Procfile's line into a command of `ota.json`. */
import { posix } from 'node:path'
import { isReservedEnv } from '../../core/records/ota-json/commands.ts'
import type { Guess, Port } from './guess.ts'
import { celeryBeat } from './procfile-kinds.ts'

/** A port written after an option that usually takes one. */
const literalPort =
  /(?<=(?:(?:^| )(?:PORT|--port|-p|-Dserver\.port|--server\.port|http\.server)[= ]|(?:^| )(?:-b|--bind|--listen|--addr|runserver)[= ](?:[\d.]*:|localhost:)?))\d{2,5}(?= |$)/
const portVariable = /\$PORT\b|\$\{PORT(?::?-(\d+))?\}/g
/** Every address, for the port that only the node's proxy should reach. */
const anyAddress =
  /(?:0\.0\.0\.0|\[::\]|(?<=(?:-b|--bind)[= ]))(?=:\$\{PORT\})|(?<=(?:^| )(?:-b|-H|--bind(?:ing)?|--host(?:name)?)[= ])0\.0\.0\.0(?= |$)/g
/** Given `PORT` and no address, gunicorn listens on all of them. A config file may name one. */
const unboundGunicorn = /(?<=(?:^|[ /])gunicorn)(?= )(?![^;&|]* (?:-[bc]|--bind|--config))/
const word = /(?:[^\s"']|"[^"]*"|'[^']*')+/g
/** Hosting platforms run a line with Bash. Debian's `sh` would fail on these, or misread them. */
const bashSyntax = /(?:^|[;&|] *)source |\[\[ |&>|<\(|<<<|\bwait -n\b|\bpipefail\b|\btrap .* SIG/
const scheduleOption = /(?<=\bcelery\b[^;&|]* (?:-s ?|--schedule(?:-filename)?[ =]))[^\s;&|]+/

/** Stands for `{state}` while a command is split, which would take the braces for the user's. */
const stateMark = '%state%'

type Command = Pick<Guess, 'start' | 'env'>

export function usesPort(line: string): boolean {
  return line.search(portVariable) !== -1
}

export function withoutComment(line: string): string {
  const comment = [...line.matchAll(word)].find(([text]) => text.startsWith('#'))
  return line.includes('\\') ? line : line.slice(0, comment?.index).trim()
}

/** `variable` holds a command that cannot be an argument. */
export function processCommand(line: string, variable: string): Command {
  const command = withPython3(line)
  // A shell gets the folder from a variable, since its path may have spaces.
  const { start } = splitCommand(command, variable)
  if (start[1] === '-c') return splitCommand(withBeatFile(command, '"$OTA_STATE_DIR"'), variable)
  const split = splitCommand(withBeatFile(command, stateMark), variable)
  return { ...split, start: split.start.map((text) => text.replace(stateMark, '{state}')) }
}

/** Celery beat writes its schedule file to the working directory, which is read-only on a node. */
function withBeatFile(command: string, folder: string): string {
  if (!celeryBeat.test(command)) return command
  if (scheduleOption.test(command)) {
    return command.replace(scheduleOption, (path) =>
      /^[\w.][\w./-]*$/.test(path) ? `${folder}/${posix.basename(path)}` : path
    )
  }
  const hasOwnStore = / (?:-S|--scheduler)[ =](?!\S*PersistentScheduler)/.test(command)
  if (hasOwnStore) return command
  return command.replace(celeryBeat, (found) => `${found} --schedule=${folder}/celerybeat-schedule`)
}

/** Stock servers have no `python`. */
function withPython3(command: string): string {
  return command.replaceAll(/(?<=^(?:\w+=\S* +)*|&& |; |exec )python(?= )/g, 'python3')
}

/** The command shares the app's environment, so its own variables stay on its command line. */
export function releaseCommand(line: string | undefined): Partial<Pick<Guess, 'release' | 'env'>> {
  if (line === undefined) return {}
  const command = withPython3(line).replaceAll('${PORT}', '$PORT')
  const { start, env } = splitCommand(command, 'RELEASE_COMMAND')
  if ('RELEASE_COMMAND' in env) return { release: start, env }
  return { release: Object.keys(env).length > 0 ? ['sh', '-c', command] : start }
}

/** By convention, the `web` process listens on `PORT`. */
export function findPort(line: string, isWeb: boolean): { command: string; port: Port } {
  const [variable] = line.matchAll(portVariable)
  const literal = variable === undefined && isWeb ? literalPort.exec(line)?.[0] : undefined
  const number = Number(variable?.[1] ?? literal ?? 0) || null
  if (!isWeb && variable === undefined) return { command: line, port: { tag: 'none' } }
  const command = (literal === undefined ? line : line.replace(literalPort, '$PORT'))
    .replaceAll(portVariable, '${PORT}')
    .replaceAll(anyAddress, '127.0.0.1')
    .replace(unboundGunicorn, () => (isWeb ? ' --bind 127.0.0.1:${PORT}' : ''))
  return { command, port: { tag: 'proxied', number, isHttp: isWeb } }
}

/** Uses a shell only for a command that needs one. */
function splitCommand(command: string, variable: string): Command {
  const shell = bashSyntax.test(command) ? 'bash' : 'sh'
  const rest = command.replaceAll('${PORT}', '')
  // Nodes would take `${NAME}` and `{name}` in an argument for placeholders.
  if (/\$\{|\{[A-Za-z_]+\}/.test(rest) || command.length > 1_024) {
    return { start: [shell, '-c', `eval "$${variable}"`], env: { [variable]: command } }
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
    /["']/.test(command.replaceAll(word, '')) ||
    /[$`\\|&;<>()*?[~#]/.test(rest) ||
    /^\/|^$|\.\./.test(start[0] ?? '') ||
    settings.some(([name]) => isReservedEnv(name))
  return needsShell
    ? { start: [shell, '-c', command], env: {} }
    : { start, env: Object.fromEntries(settings) }
}
