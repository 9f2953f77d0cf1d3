/**
 * Entry points of the two programs. Each is imported on demand so that neither loads the other.
 * This file and bin/ must parse on Node 12, which Ubuntu 22.04 ships: no top-level await, optional
 * chaining or static imports.
 */

/** The zstd decoder of earlier ones stops after the first frame. */
const oldestNode = { major: 26, minor: 10 }

/** Runs `ota-publish` and exits with the command's exit code. */
export async function otaPublish(): Promise<void> {
  if (!checkNode('ota-publish')) return
  const { loadProgram } = await import('./load-program.ts')
  const { publishMain } = await loadProgram('ota-publish', () => import('./publish/main.ts'))
  await publishMain()
}

/** Runs `ota-node` and exits with the command's exit code. */
export async function otaNode(): Promise<void> {
  if (!checkNode('ota-node')) return
  const { loadProgram } = await import('./load-program.ts')
  const { nodeMain } = await loadProgram('ota-node', () => import('./node/main.ts'))
  await nodeMain()
}

/** Reports an old Node in the form of any other error. */
function checkNode(program: string): boolean {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
  if ((major - oldestNode.major || minor - oldestNode.minor) >= 0) return true
  const message = `Upswell needs Node ${oldestNode.major}.${oldestNode.minor} or newer, and ${process.execPath} is ${process.version}`
  const hint = "install Upswell's .deb or archive, which include Node, or install a newer Node"
  process.stderr.write(`${program}: error: ${message}\n${program}: hint: ${hint}\n`)
  const final = { tag: 'final', ok: false, code: 'HOST_UNSUPPORTED', exit: 2, message, hint }
  if (process.argv.includes('--json')) {
    process.stdout.write(`${JSON.stringify({ ...final, data: {} })}\n`)
  }
  process.exitCode = final.exit
  return false
}
