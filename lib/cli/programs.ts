/**
 * Entry points of the two programs. Each is imported on demand so that neither loads the other.
 * This file and bin/ must parse on Node 12, which Ubuntu 22.04 ships: no top-level await, optional
 * chaining or static imports.
 */

const oldestNode = [20, 19] as const

/** Runs `ota-publish` and exits with the command's exit code. */
export async function otaPublish(): Promise<void> {
  if (!(await checkHost('ota-publish'))) return
  const { loadProgram } = await import('./load-program.ts')
  const { publishMain } = await loadProgram('ota-publish', () => import('./publish/main.ts'))
  await publishMain()
}

/** Runs `ota-node` and exits with the command's exit code. */
export async function otaNode(): Promise<void> {
  if (!(await checkHost('ota-node'))) return
  const { loadProgram } = await import('./load-program.ts')
  const { nodeMain } = await loadProgram('ota-node', () => import('./node/main.ts'))
  await nodeMain()
}

async function findProblem(): Promise<{ readonly message: string; readonly hint: string } | null> {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
  if (major > oldestNode[0] || (major === oldestNode[0] && minor >= oldestNode[1]))
    return (await import('../host/system/crashing-addon.ts')).findCrashingAddon()
  return {
    message: `Upswell needs Node ${oldestNode.join('.')} or newer, and ${process.execPath} is ${process.version}`,
    hint: "install Upswell's .deb or archive, which include Node, or install a newer Node"
  }
}

/** Reports an old Node, or an addon that would crash it, in the form of any other error. */
async function checkHost(program: string): Promise<boolean> {
  const problem = await findProblem()
  if (problem === null) return true
  const { message, hint } = problem
  process.stderr.write(`${program}: error: ${message}\n${program}: hint: ${hint}\n`)
  const final = { tag: 'final', ok: false, code: 'HOST_UNSUPPORTED', exit: 2, message, hint }
  if (process.argv.includes('--json')) {
    process.stdout.write(`${JSON.stringify({ ...final, data: {} })}\n`)
  }
  process.exitCode = final.exit
  return false
}
