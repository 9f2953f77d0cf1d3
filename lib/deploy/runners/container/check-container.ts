/** Checks that the host and the launcher can run containers. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import * as v from 'valibot'
import { containerObstacle } from '../../../host/container/check.ts'
import { nullIfMissing } from '../../../host/system/disk.ts'
import type { HostFault } from '../../requirements/requirement.ts'

const launchFile = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({ containers: v.optional(v.boolean()) })
)

const oldLauncher = {
  text: 'the running launcher is too old for container images',
  remedy: 'update the package to 0.7.0 or later, and restart ota-node'
}

export async function checkContainer(home: string): Promise<Omit<HostFault, 'requirement'> | null> {
  const obstacle = (await containerObstacle(home)) ?? ((await isOld(home)) ? oldLauncher : null)
  return obstacle && { reason: 'runtime', ...obstacle }
}

/** A self-update replaces only the daemon. */
async function isOld(home: string): Promise<boolean> {
  const text = await nullIfMissing(readFile(join(home, 'run', 'launch.json'), 'utf8'))
  const parsed = v.safeParse(launchFile, text)
  return parsed.success && parsed.output.containers !== true
}
