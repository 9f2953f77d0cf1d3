// Tests a node's terminal log and the naming of its service.
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { EXIT } from '../../../../lib/core/base/error-codes.ts'
import { terminalLog } from '../../../../lib/cli/node/views/terminal-log.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'

test('the terminal log shows only important events, as sentences', (t) => {
  const lines: string[] = []
  const log = terminalLog({ write: (text: string) => lines.push(text) }, () => 0)
  log('gossip-connection', { peer: 'x' })
  log('listening', { name: 'http', address: '127.0.0.1:8080' })
  log('edge', { edge: 15, state: 'trial', release: 'j7fmn4fy'.padEnd(52, 'y') })
  log('edge', { edge: 99, state: 'later', release: null })
  log('app-exited', { code: null, signal: 'SIGKILL' })
  log('alarm', { code: 'CLOCK_SKEW', text: 'set it\u001b[2J' })
  t.alike(
    lines.map((line) => line.slice(10)),
    [
      'app listener "http" is served at 127.0.0.1:8080\n',
      'j7fmn4fy is in charge, on trial\n',
      'the node later\n',
      'the app exited on SIGKILL\n',
      'CLOCK_SKEW: set it\\u{1b}[2J\n'
    ]
  )
  t.ok(lines.every((line) => /^\d\d:\d\d:\d\d {2}/.test(line)))
})

test('an unwritable stderr does not crash a command', async (t) => {
  const call = 'node dist/bin/ota-node.js status --home "$0" 2>/dev/full'
  const { status } = spawnSync('sh', ['-c', call, await t.tmp()])
  t.is(status, EXIT.NO_PEERS, 'the exit code is unaffected')
})

test('any home folder name gives a valid service name', async (t) => {
  const home = join(await t.tmp(), 'my_app (old)')
  mkdirSync(home)
  writeFileSync(join(home, 'ota-node.toml'), `network = "${'y'.repeat(52)}"\n`)
  const { stdout, stderr } = await runNodeCli(['install', '--home', home, '--dry-run'])
  t.ok(stdout.endsWith('WantedBy=multi-user.target\n'), 'only the unit')
  t.ok(stdout.includes('/ota-node@my-app-old-.service'), stderr)
  t.ok(stdout.includes(`--home "${home}"`))
})
