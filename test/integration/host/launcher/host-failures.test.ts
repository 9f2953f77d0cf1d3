// Failures of the host that nobody awaits must not end the launcher.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import test from 'brittle'
import { containerOomCause } from '../../../../lib/host/container/remove.ts'

const skip = process.platform !== 'linux'
const host = new URL('../../../../lib/host/', import.meta.url).href

/** Runs `body` in a process that can open nothing more until it calls `free`. Returns its output. */
async function withoutDescriptors(imports: string, body: string): Promise<string> {
  const script = `
    import { closeSync, openSync, writeSync } from 'node:fs'
    import { setTimeout as sleep } from 'node:timers/promises'
    ${imports}
    const held = []
    const free = () => held.splice(0).forEach((fd) => closeSync(fd))
    const print = (text) => writeSync(1, String(text))
    try { for (;;) held.push(openSync('/dev/null')) } catch {}
    ${body}`
  const node = [process.execPath, '--input-type=module', '-e', script]
  const { stdout } = await promisify(execFile)(
    'sh',
    ['-c', 'ulimit -n 256 && exec "$@"', 'sh', ...node],
    { timeout: 60_000 }
  )
  return stdout
}

test('an app that cannot be started for lack of descriptors reports that', { skip }, async (t) => {
  const imports = `
    import { startProcess } from '${host}launcher/process/start.js'
    import { socketPipes } from '${host}system/output-pipes.js'`
  const body = `
    const order = { argv: ['/bin/true'], env: {}, cwd: '/', ports: [] }
    const confine = (argv) => ({ argv })
    const { child } = startProcess({ order, ports: {}, pipes: socketPipes, output() {}, confine })
    child.once('error', ({ code }) => print(code))`
  t.is(await withoutDescriptors(imports, body), 'EMFILE')
})

test('so does the network of a container', { skip }, async (t) => {
  const imports = `import { NetworkNamespace } from '${host}launcher/process/network.js'`
  const body = 'print(await NetworkNamespace.create())'
  t.is(await withoutDescriptors(imports, body), 'spawn unshare EMFILE')
})

test('the hold proxy starts once there are descriptors again', { skip }, async (t) => {
  const imports = `import { HoldSupervisor } from '${host}launcher/http-proxy/supervisor.js'`
  const body = `
    const hold = new HoldSupervisor(${JSON.stringify(await t.tmp())}, () => {})
    hold.open('web', () => undefined)
    print(hold.pid)
    free()
    while (hold.pid === null) await sleep(20)
    print(', started')
    hold.stop()`
  t.is(await withoutDescriptors(imports, body), 'null, started')
})

test('a container whose state cannot be read has not hit its memory limit', async (t) => {
  t.is(await containerOomCause({ home: join(await t.tmp(), 'moved'), name: 'a' }), null)
})
