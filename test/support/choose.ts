/** `npm run suite` and `npm run bench`: runs an entry of a catalog by its name, or lists them all. */
import { spawnSync } from 'node:child_process'
import { benchmarkCatalog, suiteCatalog } from './run/catalog.ts'

const [script = '', name = '--help', ...args] = process.argv.slice(2)
const catalog = script === 'bench' ? benchmarkCatalog : suiteCatalog
const chosen = Object.hasOwn(catalog, name) ? catalog[name] : undefined

function list(): string {
  const lines = Object.entries(catalog).map(
    ([key, { about, needs, takes }]) =>
      `  ${key.padEnd(14)}${about} (${needs === '' ? '' : `needs ${needs}; `}${takes})\n`
  )
  return `usage: npm run ${script} -- NAME [FLAG ...]\n\n${lines.join('')}`
}

if (chosen !== undefined) {
  const shell = ['-c', `${chosen.command} "$@"`, 'sh', ...args]
  process.exitCode = spawnSync('sh', shell, { stdio: 'inherit' }).status ?? 1
} else if (name === '--help' || name === '-h') process.stdout.write(list())
else {
  process.stderr.write(`error: there is no ${script} "${name}"\n${list()}`)
  process.exitCode = 2
}
