/** Reads the command lines, paths and environment variables of `ota.json`. */
import type { Field } from './field.ts'
import { isListenVariable, variableSuffix } from './listen-variables.ts'

const argumentsMax = 64
const argumentBytesMax = 1_024
const placeholders = ['tree', 'state', 'config', 'tmp', 'params']

/** Matches each placeholder for a path. After `$`, the braces belong to a shell. */
export const pathPlaceholders = new RegExp(
  String.raw`(?<!\$)\{(?:${placeholders.join('|')})\}`,
  'g'
)

/** The variables that the node sets for a process, or that belong to systemd. */
const nodeNames =
  /^(?:PATH|HOME|TMPDIR|PORT|OTA_.*|LISTEN_(?:FDS|FDNAMES|PID)|WATCHDOG_USEC|NOTIFY_SOCKET)$/
/** These would also act on the programs through which the node starts an app. */
const loaderNames =
  /^(?:NODE_OPTIONS|DYLD_.*|LD_(?:PRELOAD|AUDIT|(?:LIBRARY|ORIGIN)_PATH|(?:DEBUG|PROFILE)(?:_OUTPUT)?))$/i
/** A build reserves whole prefixes, as builders of every version do. */
const buildNames =
  /^(?:NODE_OPTIONS|PATH|HOME|TMPDIR|PORT|WATCHDOG_USEC|NOTIFY_SOCKET|(?:LD|DYLD|OTA|LISTEN|PORT)_.*)$/i
const plainName = /^[A-Za-z_][A-Za-z0-9_]{0,63}$/
/** A container's variables affect only the container, so only the node's own are reserved. */
const reservedInImage = /^(?:OTA_.*|LISTEN_(?:FDS|FDNAMES|PID)|WATCHDOG_USEC)$/
const imageName = /^[^=\s\p{C}]{1,256}$/u

/** Whether neither a release nor an operator may set this environment variable. */
export function isReservedEnv(name: string): boolean {
  return nodeNames.test(name) || isLoaderEnv(name)
}

/** Whether the variable makes the dynamic linker or Node load or write files. */
export function isLoaderEnv(name: string): boolean {
  return loaderNames.test(name)
}

const nameRules = {
  process: { valid: plainName, isReserved: isReservedEnv },
  image: { valid: imageName, isReserved: (name: string) => reservedInImage.test(name) },
  build: { valid: plainName, isReserved: (name: string) => buildNames.test(name) }
}

/** Reads environment variables, rejecting invalid and reserved names. */
export function readEnv(field: Field, use: keyof typeof nameRules): ReadonlyMap<string, string> {
  const { valid, isReserved } = nameRules[use]
  const env = new Map<string, string>()
  for (const [name, value] of field.entries(64)) {
    if (!valid.test(name)) value.fail('invalid variable name')
    if (isReserved(name)) value.fail('this variable is reserved, a release may not set it')
    env.set(name, value.text(4_096))
  }
  return env
}

/** Name of the port variable of a listen entry: the first is PORT, others PORT_NAME. */
export function portVariable(listen: string, index: number): string {
  return index === 0 ? 'PORT' : namedPortVariable(listen)
}

/** The first entry has this variable too. */
export function namedPortVariable(listen: string): string {
  return `PORT_${variableSuffix(listen)}`
}

/** What a command may refer to. */
export interface CommandScope {
  /** The proxy's variables. */
  readonly ports: readonly string[]
  /** In an image every path belongs to the release, and other placeholders are left to a shell. */
  readonly isImage: boolean
}

/** Reads a start or probe command and checks its placeholders. */
export function readStart(field: Field, { ports, isImage }: CommandScope): readonly string[] {
  const argv = readArgv(field, isImage)
  if (isImage) return argv
  for (const argument of argv) {
    for (const [placeholder, port, name] of argument.matchAll(
      /\$\{([^}]*)\}|(?<!%)\{([A-Za-z_]+)\}/g
    )) {
      if (port !== undefined && (ports.includes(port) || isListenVariable(port))) continue
      if (name !== undefined && placeholders.includes(name)) continue
      const known = [
        ...placeholders.map((item) => `{${item}}`),
        ...ports.map((item) => `\${${item}}`)
      ]
      const needs =
        '${PORT} needs a listen entry and handover.proxy, and ${OTA_PORT_NAME} is the port of the entry NAME'
      const hint = `${needs}; valid placeholders: ${known.join(' ')}`
      field.fail(`unknown placeholder ${placeholder}`, hint)
    }
  }
  return argv
}

/** Reads a hook command. It may refer only to files in the tree, so that a review covers them. */
export function readHook(field: Field, isImage = false): readonly string[] {
  const argv = readArgv(field, isImage)
  if (isImage) return argv
  for (const argument of argv.slice(1)) {
    if (argument.startsWith('/') || hasParentSegment(argument)) {
      field.fail(`"${argument}" is outside the tree; a hook may only use files inside it`)
    }
  }
  return argv
}

/** A clean path inside the tree: relative, no "." or ".." part. */
export function readTreePath(field: Field): string {
  const path = field.text(512)
  const clean = path.split('/').every((part) => part !== '' && part !== '.' && part !== '..')
  return clean ? path : field.fail(`"${path}" is not a path inside the tree`)
}

function readArgv(field: Field, isImage: boolean): readonly string[] {
  const argv = field.list(argumentsMax).map((item) => item.text(argumentBytesMax))
  const program = argv[0] ?? ''
  if (program === '') field.fail('must start with a program name')
  if (!isImage && (program.startsWith('/') || hasParentSegment(program))) {
    const hint = program.startsWith('/')
      ? `to run a program that is installed on the servers, begin with "env", ${JSON.stringify(program)}`
      : 'an operator can override the command in the local configuration'
    field.fail(`program "${program}" is neither a name on PATH nor a path inside the tree`, hint)
  }
  return argv
}

function hasParentSegment(argument: string): boolean {
  return argument.split(/[/=]/).includes('..')
}
