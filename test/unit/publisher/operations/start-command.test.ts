// Tests the check that a release contains the program its start command names.
import test from 'brittle'
import type { TreeEntry } from '../../../../lib/core/artifact/manifest.ts'
import { missingProgram } from '../../../../lib/publisher/operations/pack.ts'

const file = (path: string): TreeEntry => {
  return { tag: 'file', path, exec: true, size: 1, hash: new Uint8Array(32) }
}
const link: TreeEntry = { tag: 'link', path: 'tool', target: 'bin' }
const tree = { entries: [file('bin/run'), file('main.js'), link] }

const missing = (...start: string[]) => missingProgram({ start }, tree)

test('only a program or script missing from the tree is reported', (t) => {
  for (const start of [
    ['node', 'main.js', 'other.js'],
    ['node', '--no-warnings', './main.js'],
    ['bin/run', 'data.js'],
    ['node', 'tool/cli.js'],
    ['{tree}/bin/run'],
    ['/usr/bin/env', 'x'],
    ['node', '{state}/own.js'],
    ['java', 'Main'],
    ['server']
  ]) {
    t.is(missing(...start), null, start.join(' '))
  }
  t.is(missing('node', 'server.js'), 'server.js')
  t.is(missing('./bin/walk'), 'bin/walk')
})
