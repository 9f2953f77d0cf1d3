import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { programOf } from '../../../../lib/host/launcher/sockets/port-owner.ts'
import { ignoresArguments } from '../../../../lib/host/deploy/spec/local-arguments.ts'
import { mergeRunSpec, noLocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'

function specOf(start: readonly string[], local: object = {}) {
  const file = {
    ota: 1,
    name: 'a',
    start,
    health: { probe: { alive: 1 } },
    state: { class: 'none' }
  }
  const ota = decodeOtaJson(fromText(JSON.stringify(file)))
  return mergeRunSpec({ release: 'r'.repeat(52), ota }, { ...noLocalApp, args: ['-x'], ...local })
}

test("the operator's arguments go where the program receives them", (t) => {
  t.alike(specOf(['./a', '-b']).argv, ['./a', '-b', '-x'])
  t.alike(specOf(['./a'], { command: ['own'] }).argv, ['own', '-x'])
  t.alike(specOf(['sh', '-ec', 'a "$@"']).argv, ['sh', '-ec', 'a "$@"', 'sh', '-x'])
  const strict = ['bash', '-euo', 'pipefail', '-c', 'a "$@"']
  t.alike(specOf(strict).argv, [...strict, 'bash', '-x'])
  t.alike(specOf(['sh', '-c', 'a "$@"', 'name']).argv, ['sh', '-c', 'a "$@"', 'name', '-x'])
  t.alike(specOf(['npm', 'start']).argv, ['npm', 'start', '--', '-x'])
  t.alike(specOf(['npm', 'start', '--', '-b']).argv, ['npm', 'start', '--', '-b', '-x'])
  const idle = specOf(['./a'], { processes: ['worker'] })
  t.alike([idle.argv.includes('-x'), idle.args], [false, undefined])
})

test('a start script that drops the arguments is recognised', async (t) => {
  const tree = await t.tmp()
  writeFileSync(join(tree, 'drops'), '#!/bin/sh\nexec a\n')
  writeFileSync(join(tree, 'passes'), '#!/bin/sh\nexec a "$@"\n')
  writeFileSync(join(tree, 'program'), '#!/usr/bin/env node\n')
  const ignores = async (...start: string[]) =>
    await ignoresArguments(realDisk(), specOf(start), tree)
  t.ok(await ignores('sh', 'drops'))
  t.ok(await ignores('./drops'))
  t.ok(await ignores('bash', '-c', 'exec a'))
  t.absent(await ignores('sh', '-e', 'passes'))
  t.absent(await ignores('./program'))
  t.absent(await ignores('node', 'drops'))
})

const isSame = (a: string, b: string) => programOf(a.split(' ')) === programOf(b.split(' '))

test('programs are compared without folder and version, and scripts by name', (t) => {
  t.ok(isSame('/opt/geth-1.13.2 --http', './geth --port 1'))
  t.ok(isSame('java -Xmx1g -jar /opt/node-2.1.jar', 'java -jar node-2.2.jar'))
  t.ok(isSame('python3.11 -m peer', 'python3 -m peer'))
  t.absent(isSame('node proxy.js', 'node peer.js'))
  t.is(programOf(['nginx:', 'master', 'process']), null)
  t.is(programOf(['/bin/sh', 'start.sh']), null)
})
