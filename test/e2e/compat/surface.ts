import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { load, modulePath, type Build } from './builds.ts'
import { Observations, type Contract } from '../../support/compat/contract.ts'

/** Public methods and accessors of an object, including inherited ones. */
export function methodsOf(value: unknown): string[] {
  if (typeof value !== 'object' || value === null || value === Object.prototype) return []
  const own = Object.getOwnPropertyNames(value).filter((name) => !/^_|^constructor$/.test(name))
  return [...own, ...methodsOf(Object.getPrototypeOf(value))]
}

/** Exported values, their methods, and exported type names of every entry point. */
export async function exportsOf({ root, library }: Build): Promise<Contract> {
  const seen = new Observations()
  for (const entry of ['index', 'app/index', 'updater/index', 'publish/api/index']) {
    const file = join(root, 'lib', `${modulePath(root, entry)}.ts`)
    if (!existsSync(file)) continue
    const module = await load<object>({ root }, entry)
    for (const [name, value] of Object.entries(module) as [string, unknown][]) {
      const members = methodsOf(typeof value === 'function' ? value.prototype : value)
      if (name === 'ota')
        members.push(...methodsOf((value as (...args: object[]) => object)({}, {})))
      seen.addNames(`${entry} ${name}`, [`:${typeof value}`, ...members])
    }
    const source = readFileSync(file, 'utf8')
    for (const [list] of source.matchAll(/^export (?:type )?\{[^}]*\}/gm)) {
      seen.addNames(entry, list.match(/\w+(?=\s*[,}])/g) ?? [])
    }
  }
  seen.add('exit codes', library.EXIT, 'values')
  return seen.contract()
}

/** Each command's flags with their types and short forms, its argument counts, and the aliases. */
export function commandsOf({ programs }: Build): Contract {
  const seen = new Observations()
  for (const program of [programs.node(), programs.publish()]) {
    seen.addNames(
      program.name,
      Object.keys(program.aliases ?? {}).map((alias) => `alias ${alias}`)
    )
    for (const { name, flags = {}, args = { min: 0, max: 0 } } of program.commands) {
      const forms = Object.entries(flags).flatMap(([flag, { type, short }]) => [
        `--${flag} ${type === 'switch' ? 'alone' : 'with value'}`,
        ...(type === 'list' ? [`--${flag} repeated`] : []),
        ...(short === undefined ? [] : [`-${short} for --${flag}`])
      ])
      const counts = [0, 1, 2, 3].filter((count) => count >= args.min && count <= args.max)
      seen.addNames(`${program.name} ${name}`, [...forms, ...counts.map((n) => `${n} arguments`)])
    }
  }
  return seen.contract()
}

/**
 * Names and fields in calls such as `log('event', { a, b })`, read from the source. This covers the
 * log events and `--json` tags of error paths that the scenario does not reach. Fields that come
 * from a spread or a variable are not seen.
 */
export function emittedNames({ root }: Build, callee = ''): Contract {
  const seen = new Observations()
  const call = new RegExp(`${callee}\\(\\s*'([a-z][a-z.-]*)'\\s*(,\\s*\\{|[,)])`, 'g')
  for (const file of readdirSync(join(root, 'lib'), { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('.ts')) continue
    const source = readFileSync(join(root, 'lib', file), 'utf8')
    for (const { 0: head, 1: name = '', index } of source.matchAll(call)) {
      seen.addNames(name, head.endsWith('{') ? keysOf(source.slice(index + head.length)) : [])
    }
  }
  return seen.contract()
}

/** Top-level keys of the object literal whose opening brace precedes `source`. */
function keysOf(source: string): string[] {
  let depth = 0
  let topLevel = ','
  for (const [token] of source.matchAll(/\/\/.*|'[^'\n]*'|"[^"\n]*"|`[^`]*`|\S/g)) {
    if ('{[('.includes(token)) depth++
    else if ('}])'.includes(token)) depth--
    else if (depth === 0 && token.length === 1) topLevel += token
    if (depth < 0) break
  }
  return topLevel.match(/(?<=,)\w+(?=[:,]|$)/g) ?? []
}
