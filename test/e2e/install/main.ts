// Installs the package without the lockfile, by each method and on each Node, and uses it.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { namesFlag, readFlags } from '../../support/flags.ts'
import { matrixFlags, runMatrix, select, usageError, type CaseContext } from './matrix.ts'
import { createRepository, installInProject, npm, packTarball } from './package.ts'
import { Shell } from './shell.ts'

const methods = ['tarball', 'global', 'git', 'git-global']
const { values: flags } = readFlags({
  options: {
    node: { type: 'string', default: process.execPath },
    method: namesFlag(methods),
    ...matrixFlags
  }
})

let tarball: Promise<string> | undefined
let repository: Promise<string> | undefined

/** Returns the folder with the commands. */
async function install(
  { root, folder }: CaseContext,
  method: string,
  node: string
): Promise<string> {
  const isGit = method.startsWith('git')
  const source = isGit
    ? await (repository ??= createRepository(join(root, 'repository')))
    : await (tarball ??= packTarball(join(root, 'package')))
  if (!method.endsWith('global')) {
    // As the guide says, for npm 12.
    await mkdir(folder, { recursive: true })
    if (isGit) await writeFile(join(folder, '.npmrc'), 'allow-git=root\n')
    const bin = await installInProject(folder, [source], node)
    const manifest = readFileSync(join(bin, '../upswell/package.json'), 'utf8')
    assert.ok(isGit || !manifest.includes('"prepare"'), 'the tarball has an install script')
    return bin
  }
  const file = isGit
    ? `./${await npm(folder, ['pack', '--silent', '--allow-git=all', source], node)}`
    : source
  await npm(folder, ['install', '--global', '--prefix', folder, file], node)
  return join(folder, 'bin')
}

/** Publishes a release, imports it into a node's home and runs `doctor` there. */
async function checkCommands(shell: Shell): Promise<void> {
  const manifest = { ota: 1, name: 'app', version: '1', start: ['true'], state: { class: 'none' } }
  await mkdir(join(shell.folder, 'app'))
  await writeFile(join(shell.folder, 'app', 'ota.json'), JSON.stringify(manifest))
  await shell.createNetwork()
  await shell.run('ota-publish', 'pack', 'app', '-o', 'r.pack')
  await shell.run('ota-publish', 'propose', 'r.pack', '--kind', 'code', '-o', 'r.req')
  await shell.withKey('sign', 'r.req', '-o', 'r.sig')
  await shell.run('ota-publish', 'commit', 'r.req', 'r.sig', '--alone', '--bootstrap', 'none', '-y')
  await shell.run('ota-publish', 'export', '-o', 'r.bundle')
  await shell.run('ota-node', 'join', 'fleet.invite', '--home', 'node')
  await shell.run('ota-node', 'import', 'r.bundle', '--home', 'node')
  const findings = await shell.run('ota-node', 'doctor', '--home', 'node')
  for (const id of ['addons', 'packages', 'jail', 'jail-node', 'egress']) {
    const found = findings.find(({ data }) => data['id'] === id)?.data
    assert.equal(found?.['state'], 'ok', `doctor, ${id}: ${JSON.stringify(found)}`)
  }
}

async function checkLibrary(shell: Shell): Promise<void> {
  const source = "import { subscribe } from 'upswell'\nimport { ota } from 'upswell/app'\n"
  await writeFile(join(shell.folder, 'library.mjs'), source)
  await shell.run('node', 'library.mjs')
  assert.ok(existsSync(join(shell.folder, 'node_modules/upswell/dist/lib/index.d.ts')), 'no types')
}

const cases = flags.node.split(',').flatMap((path) => {
  const node = resolve(path)
  if (!existsSync(node)) usageError(`--node takes paths of Node binaries; ${node} does not exist`)
  const version = execFileSync(node, ['--version'], { encoding: 'utf8' }).trim()
  return select(flags.method, methods).map((method) => ({
    name: `${method}-${version}`,
    async run(context: CaseContext) {
      const shell = new Shell({ ...context, node, bin: await install(context, method, node) })
      try {
        await checkCommands(shell)
        if (!method.endsWith('global')) await checkLibrary(shell)
      } finally {
        await shell.close()
      }
    }
  }))
})
await runMatrix(cases, flags)
