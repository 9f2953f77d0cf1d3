import { toText } from '../../core/base/bytes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { MIB, SECOND } from '../../core/base/units.ts'
import { runJailed, type Jail } from '../../host/sandbox/jail/jail.ts'
import { nodeMounts } from '../../host/sandbox/jail/node-mounts.ts'
import type { DoctorPolicy } from './machine-checks.ts'
import { finding, type Finding } from '../../host/deploy/diagnostics/finding.ts'

const limits = {
  timeMs: 30 * SECOND,
  memoryBytes: 2_048 * MIB,
  tmpBytes: MIB,
  fileBytes: MIB,
  outputBytes: MIB,
  processes: 512
}

/** Starts Node in the jail the way shadows and hooks do. */
export async function checkJailedNode(
  jail: Jail,
  shadow: DoctorPolicy['shadow']
): Promise<Finding> {
  const failed = (reason: string): Finding =>
    finding(
      'jail-node',
      shadow === 'require' ? 'fail' : 'warn',
      `Node does not run in the jail, which shadows and hooks need: ${reason}`,
      'run Upswell with a Node under /usr that every user may execute'
    )
  const node = await nodeMounts()
  try {
    const result = await runJailed(jail, {
      argv: ['node', '-p', 'process.version'],
      cwd: '/tmp',
      readOnly: node.places,
      writable: [],
      env: new Map([['PATH', node.path]]),
      limits
    })
    if (result.exit === 0) {
      return finding('jail-node', 'ok', `Node ${toText(result.stdout).trim()} runs in the jail`)
    }
    const output = toText(result.output).trim().slice(0, 300)
    return failed(output || (result.signal ?? `exit code ${result.exit}`))
  } catch (error) {
    if (!isOtaError(error, 'CANNOT_BUILD')) throw error
    return failed(error.message)
  }
}
