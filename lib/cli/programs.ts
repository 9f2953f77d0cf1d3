/** Entry points of the two programs. Each is imported on demand so that neither loads the other. */

/** Runs `ota-publish` and exits with the command's exit code. */
export async function otaPublish(): Promise<void> {
  const { publishMain } = await import('./publish/main.ts')
  await publishMain()
}

/** Runs `ota-node` and exits with the command's exit code. */
export async function otaNode(): Promise<void> {
  const { nodeMain } = await import('./node/main.ts')
  await nodeMain()
}
