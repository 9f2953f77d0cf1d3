/** Follows the README with a real node. Nothing that a good release prints may be a warning. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import test from 'brittle'
import { journalLog } from '../../../../lib/cli/node/views/terminal-log.ts'
import type { Facts } from '../../../../lib/core/base/errors.ts'
import { loopback } from '../../../support/cli/in-process-cli.ts'
import { Signers } from '../../../support/cli/signers.ts'
import { binPath } from '../../../support/paths.ts'
import { reservePort } from '../../../support/ports.ts'
import { removeTree } from '../../../support/remove-tree.ts'

const signing = ['--passphrase-fd', '3', '--yes']
const internalTerms = /\b(?:cores?|feeds?|solid|blocks|z-base-32|beacon|not on this machine)\b/
/** Short timers are all that differs from the README, and the review is right to mark them. */
const aboutTimers = /^! plan |bakes as short as/
const quickPlan = {
  policy: 1,
  plan: 'small',
  prefetch: '1s',
  gate: { checkpoints: ['1s', '3s', '4s', '5s', '60s'], settle: '1s' }
}

function noiseIn(text: string): readonly string[] {
  return text
    .split('\n')
    .filter((line) => /^!|^<4>|warning|exited|inconclusive/.test(line) || internalTerms.test(line))
    .filter((line) => !aboutTimers.test(line))
}

/** The node's JSON log, as its journal would show it. */
function asJournal(log: string): string {
  let text = ''
  const write = journalLog({ write: (line: string) => (text += line) })
  for (const line of log.split('\n').filter((one) => one.startsWith('{') && one.endsWith('}'))) {
    const { event, ...facts } = JSON.parse(line) as Facts & { event: string }
    write(event, facts)
  }
  return text
}

test(
  'good releases of an app with a database print no warning',
  { timeout: 600_000 },
  async (t) => {
    const signers = new Signers(await t.tmp())
    const database = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
    await once(database, 'listening')
    t.teardown(() => void database.close())
    const writeApp = (folder: string, version: string): void => {
      mkdirSync(signers.file(folder), { recursive: true })
      writeFileSync(
        signers.file(`${folder}/package.json`),
        JSON.stringify({ name: folder, version })
      )
      writeFileSync(
        signers.file(`${folder}/server.js`),
        `require('net').connect(${(database.address() as AddressInfo).port}, '127.0.0.1', () =>
        require('http').createServer((_, r) => r.end()).listen(process.env.PORT, '127.0.0.1'))`
      )
    }
    const acceptSuggestion = async (folder: string): Promise<void> => {
      const { lines } = await signers.run('a', 'release', folder, '--json')
      const text = String(lines.find(({ tag }) => tag === 'ota-json')?.data['text'])
      const quick = text.replace('"proxy"', '"warm": 1, "observe": 1, "proxy"')
      writeFileSync(signers.file(`${folder}/ota.json`), quick)
    }
    const release = async (...args: readonly string[]): Promise<string> => {
      const { exit, stdout, stderr } = await signers.run('a', 'release', ...args, ...signing)
      t.is(exit, 0, exit === 0 ? args.join(' ') : stderr)
      t.alike(noiseIn(stdout + stderr), [])
      return stdout
    }
    const address = [...loopback, '--port', String(await reservePort())]
    const network = ['--name', 'demo', '--solo', '--private', '--slots', '65535', ...address]
    await signers.must('a', 'init', ...network, '--memory', '64MiB', '--passphrase-fd', '3')
    writeApp('shop', '1.0.0')
    await acceptSuggestion('shop')
    await release('shop', '--dry-run')

    const listen = ['--listen', 'http=tcp:127.0.0.1:0']
    const run = ['run', '--home', 'n1', '--invite', 'demo.invite', ...loopback, ...listen]
    const node = spawn(process.execPath, [binPath('ota-node'), ...run], { cwd: signers.folder })
    const closed = once(node, 'close')
    t.teardown(
      async () => {
        node.kill()
        await closed
        removeTree(signers.file('n1'))
      },
      { order: -1 }
    )
    let log = ''
    node.stdout.resume()
    node.stderr.on('data', (part) => (log += String(part)))
    writeFileSync(signers.file('plan.json'), JSON.stringify(quickPlan))
    await release('shop', '--wait', '--plan', 'plan.json')
    writeApp('shop', '1.1.0')
    await release('shop', '--wait', '--plan', 'plan.json')
    const journal = asJournal(log)
    t.is(journal.match(/takes over/g)?.length, 2, 'the log covers both releases')
    t.alike(noiseIn(journal), [])

    writeApp('blog', '0.1.0')
    await acceptSuggestion('blog')
    const { stderr } = await signers.run('a', 'release', 'blog', '--channel', 'blog', '--dry-run')
    t.alike(noiseIn(stderr), [])
    t.absent(/making patches|fleet size/.test(stderr), 'another channel lends no patches or nodes')
  }
)
