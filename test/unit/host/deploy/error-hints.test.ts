import test from 'brittle'
import { findErrorHint } from '../../../../lib/host/deploy/requirements/error-hints.ts'

const nodeTail = "\n    at open (node:fs:1:1) {\n  code: 'ENOENT'\n}\n\nNode.js v22.0.0\n"

test('system errors are recognised in the messages of common runtimes', (t) => {
  const program = { kind: 'program', name: 'ruby' }
  const missing = { kind: 'missing', path: '/mnt/a' }
  const denied = { kind: 'denied', path: '/mnt/a' }
  const cases = [
    ['/srv/run.sh: 3: ruby: not found', program],
    ['sh: 1: exec: ruby: not found', program],
    ['./run.sh: line 2: ruby: command not found', program],
    ['/usr/bin/env: ‘ruby’: No such file or directory', program],
    ['setpriv: failed to execute ruby: No such file or directory', program],
    [`Error: spawn ruby ENOENT${nodeTail}`, program],
    [
      'app: error while loading shared libraries: libpq.so.5: cannot open shared object file: No such file or directory',
      { kind: 'library', name: 'libpq.so.5' }
    ],
    [`Error: ENOENT: no such file or directory, open '/mnt/a'${nodeTail}`, missing],
    ["FileNotFoundError: [Errno 2] No such file or directory: '/mnt/a'", missing],
    ['panic: open /mnt/a: no such file or directory', missing],
    ['/bin/sh: 1: cannot create /mnt/a: Directory nonexistent', missing],
    ['/bin/bash: ./a: No such file or directory', { kind: 'missing', path: null }],
    ['java.io.FileNotFoundException: /mnt/a (Permission denied)', denied],
    ['\u001b[31mnginx: open() "/mnt/a" failed (30: Read-only file system)\u001b[0m', denied],
    ['Error: ENOSPC: no space left on device, write', { kind: 'full', path: null }],
    [
      'Error: listen EADDRINUSE: address already in use :::9100',
      { kind: 'port', host: '::', port: 9100 }
    ],
    [
      '2026/01/02 10:11:12 listen tcp :9100: bind: address already in use',
      { kind: 'port', host: '', port: 9100 }
    ],
    ['OSError: [Errno 98] Address already in use', { kind: 'port', host: '', port: null }],
    [
      'Error: listen EACCES: permission denied 0.0.0.0:80',
      { kind: 'low-port', host: '0.0.0.0', port: 80 }
    ],
    [
      'Error: listen EADDRNOTAVAIL: address not available 192.0.2.1:80',
      { kind: 'address', host: '192.0.2.1', port: 80 }
    ],
    [`Error: Cannot find module '/srv/server.js'${nodeTail}`, null],
    ['GET /favicon.ico: not found', null]
  ] as const
  for (const [output, hint] of cases) t.alike(findErrorHint(output, 0), hint, output.slice(0, 60))
})

test('an error that the app survived is no hint', (t) => {
  const warning = "no settings: ENOENT: no such file or directory, open '/etc/app.conf'\n"
  t.is(findErrorHint(`${warning}TypeError: x is not a function${nodeTail}`, 2), null)
  t.is(findErrorHint(`${warning}listening\n`, 0), null)
  t.is(findErrorHint(`${warning}exiting\n`, 2)?.kind, 'missing')
})
