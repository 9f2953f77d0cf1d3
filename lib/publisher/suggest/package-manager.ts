/** Adapts a suggestion to the project's package manager, which nodes do not have. */
import { textAt, type AppFolder } from './app-folder.ts'
import { applicableNotes, mapCommands, type Guess } from './guess.ts'

/** Later versions of Yarn write no `node_modules` by default. */
const yarnBerry = 'YARN_NODE_LINKER=node-modules yarn workspaces focus --production'
/** Each with its lock files, and the command that installs the packages for production. */
const managers = [
  ['pnpm', ['pnpm-lock.yaml'], 'pnpm install --prod'],
  ['yarn', ['yarn.lock'], 'yarn install --production'],
  ['bun', ['bun.lock', 'bun.lockb'], 'bun install --production']
] as const
const otherManager = /(?:^|[\s;&|(])(yarn|pnpm)(?=\s|$)/

/** The `packageManager` of `package.json` outranks lock files, of which a project may have several. */
export async function installCommand(folder: AppFolder): Promise<string> {
  const [declared, version = ''] =
    textAt(await folder.json('package.json'), 'packageManager')?.split('@') ?? []
  const names = await folder.list()
  const hasNpmLock = names.includes('package-lock.json') || names.includes('npm-shrinkwrap.json')
  const found = managers.find(([name, locks]) =>
    declared === undefined
      ? !hasNpmLock && locks.some((lock) => names.includes(lock))
      : name === declared
  )
  if (found === undefined) return `npm ${hasNpmLock ? 'ci' : 'install'} --omit=dev`
  const isBerry = Number.parseInt(version) > 1 || names.includes('.yarnrc.yml')
  return found[0] === 'yarn' && isBerry ? yarnBerry : found[2]
}

/** Hosting platforms put `node_modules/.bin`, Yarn and pnpm on the PATH, and nodes do not. */
export async function withLocalPrograms(folder: AppFolder, guess: Guess): Promise<Guess> {
  const { scripts, dependencies } = await folder.packageJson()
  const isInstalled = await folder.has('node_modules')
  const lines: string[] = []
  const mapped = await mapCommands(guess, async (given) => {
    const [program = '', ...args] = withoutManager(given, scripts)
    const local = `./node_modules/.bin/${program}`
    const isLocal = isInstalled ? await folder.has(local) : dependencies.includes(program)
    const script = program === 'npm' ? scripts.get(args[args[0] === 'run' ? 1 : 0] ?? '') : ''
    lines.push([program, ...args].join(' '), script ?? '')
    return [isLocal ? local : program, ...args]
  })
  const manager = otherManager.exec(lines.join('\n'))?.[1]
  const notes = applicableNotes({
    [`A command runs ${manager}, which nodes do not have. Use "npm run" there, or install ${manager} on each node.`]:
      manager !== undefined && !dependencies.includes(manager)
  })
  return { ...mapped, notes: [...mapped.notes, ...notes] }
}

/** `yarn NAME` and `pnpm NAME` run a script, or else a package's program. */
function withoutManager(
  command: readonly string[],
  scripts: ReadonlyMap<string, string>
): readonly string[] {
  const [program, verb = ''] = command
  if (program !== 'yarn' && program !== 'pnpm') return command
  const [name = '', ...args] = command.slice(verb === 'run' || verb === 'exec' ? 2 : 1)
  if (verb !== 'exec' && (scripts.has(name) || name === 'start')) {
    const script = scripts.get(name) ?? ''
    const hasHooks = scripts.has(`pre${name}`) || scripts.has(`post${name}`)
    if (/^node [\w ./=-]+$/.test(script) && !hasHooks)
      return [...script.trim().split(/ +/), ...args.filter((one) => one !== '--')]
    const passed = args.length === 0 || args[0] === '--' ? args : ['--', ...args]
    return ['npm', ...(name === 'start' ? [] : ['run']), name, ...passed]
  }
  return /^(?:-|$|workspaces?$|install$|dlx$)/.test(name) ? command : [name, ...args]
}
