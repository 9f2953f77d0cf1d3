// A stand-in for a slow container runtime, which exits only after the command has ended.
import { spawn } from 'node:child_process'
import type { Socket } from 'node:net'
import test from 'brittle'
import { followCommand } from '../../../../lib/host/launcher/workers/process-run.ts'
import type { Started } from '../../../../lib/host/launcher/process/start.ts'
import type { ProcessOrder } from '../../../../lib/host/launcher/types.ts'
import { readProc } from '../../../../lib/host/system/proc.ts'
import { cannotRunContainers } from '../../../support/host/image-tree.ts'

const syscalls = new URL('../../../../lib/host/container/syscalls.js', import.meta.url)
const init = `sh -c "sleep 30 & sleep 0.1"; echo 0 >&3; read -r _ <&3`
const slowRuntime = `exec unshare --pid sh -c 'sh -c "$INIT" & exec sleep 1'`
const starter = `import { spawn } from 'node:child_process'
  import { adoptOrphans } from '${syscalls.href}'
  adoptOrphans()
  spawn('sh', ['-c', process.env.RUNTIME], { stdio: [0, 1, 2, 3] })
  setInterval(() => {}, 1000)`

test(
  'a background task is found although its command ended before the container runtime',
  { skip: cannotRunContainers },
  async (t) => {
    const child = spawn(process.execPath, ['--input-type=module', '-e', starter], {
      env: { ...process.env, INIT: init, RUNTIME: slowRuntime },
      stdio: ['ignore', 'ignore', 'inherit', 'pipe'],
      detached: true
    })
    t.teardown(() => void process.kill(-(child.pid as number), 'SIGKILL'))
    const started = { child, stream: child.stdio[3] as Socket, tag: 'test' }
    const order = { run: { signal: 'SIGTERM' }, graceMs: 0 }
    const command = followCommand(started as unknown as Started, order as ProcessOrder)
    t.is((await command.exited).code, 0)
    t.alike(
      command.orphans().map((pid) => readProc(`${pid}/cmdline`).split('\0', 2)),
      [['sleep', '30']]
    )
  }
)
