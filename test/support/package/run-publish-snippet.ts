import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { reservePort } from '../ports.ts'
import { ordinaryUser, SnippetProcess } from './snippet-process.ts'

const passphrase = 'a pass phrase'

/** Publishes two good data releases and a bad one to a node, all as an ordinary user. */
export async function runPublish(t: TestContext, folder: string, snippet: string): Promise<void> {
  const source = snippet.replace('HOME', 'publisher').replace('PASSPHRASE', passphrase)
  const script = new SnippetProcess(t, folder, source)
  const bin = (name: string): string => join(folder, `../node_modules/upswell/dist/bin/${name}.js`)
  const options = { cwd: folder, env: { HOME: folder }, ...ordinaryUser }
  const loopback = `--bootstrap none --host 127.0.0.1 --port ${await reservePort()}`
  const init = `init --home publisher --name demo --solo --slots 4 --memory 64MiB ${loopback}`
  const args = [bin('ota-publish'), ...`${init} -y --passphrase-fd 0`.split(' ')]
  const initialised = promisify(execFile)(process.execPath, args, options)
  initialised.child.stdin?.end(`${passphrase}\n`)
  await initialised

  const run = 'run --home node --invite demo.invite --channel staging'.split(' ')
  const node = spawn(process.execPath, [bin('ota-node'), ...run], { ...options, stdio: 'ignore' })
  const exited = once(node, 'exit')
  t.teardown(async () => node.kill() && (await exited), { order: -1 })
  const read = (path: string): string =>
    existsSync(join(folder, path)) ? readFileSync(join(folder, path), 'utf8') : ''
  const write = (name: string, text: string): void => {
    writeFileSync(join(folder, 'build', name), text)
    chmodSync(join(folder, 'build', name), 0o644)
  }
  mkdirSync(join(folder, 'build'))
  const validate = { run: ['grep', '-q', 'good', 'page'] }
  write('ota.json', JSON.stringify({ ota: 1, name: 'demo', validate }))
  for (const page of ['good 1', 'good 2', 'bad']) {
    write('page', page)
    const output = await script.runOnce()
    t.is(script.exits.at(-1), 0, `published "${page}" ${output}`)
    const isDone = (): boolean =>
      page === 'bad'
        ? read('node/daemon/failures.json').includes('validation')
        : read('node/data/page') === page
    while (!isDone()) await sleep(100)
  }
  t.is(read('node/data/page'), 'good 2')
}
