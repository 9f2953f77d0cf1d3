/** A copy of data that an app keeps writing is whole, and fails none of its writes. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import test from 'brittle'
import { attempt, isOtaError } from '../../../../lib/core/base/errors.ts'
import { copyLiveData } from '../../../../lib/host/deploy/snapshot/live-copy.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { openOrdersNode } from '../../../support/host/orders-app.ts'

const copies = 8

/** Moves money between accounts on different pages, and has no patience with a lock. */
const writer = (mode: string, reconnects: boolean): string => `
const open = () => {
  const db = new (require('node:sqlite').DatabaseSync)('bank.db')
  db.exec('pragma synchronous = off; pragma journal_mode = ${mode}; pragma wal_autocheckpoint = 200')
  return db
}
let db = open(), count = 0
db.exec('create table accounts (id integer primary key, balance, name)')
db.exec('with n(i) as (select 1 union select i + 1 from n where i < 500) insert into accounts select i, 0, zeroblob(2000) from n')
setInterval(() => {
  const part = ++count % 50
  db.exec('update accounts set balance = balance + iif(id > 250, 1, -1) where id % 50 = ' + part)
  if (${reconnects}) db.close(), (db = open())
  fs.writeFileSync('uploads/' + count, '')
  if (count === 1) console.log('ready')
}, 10)`

for (const [mode, reconnects] of [
  ['delete', false],
  ['persist', false],
  ['wal', false],
  ['wal', true]
] as const) {
  test(`a busy database in ${mode} mode is copied whole${reconnects ? ', between connections' : ''}`, async (t) => {
    const folder = fs.realpathSync(await t.tmp())
    const cwd = join(folder, 'data')
    fs.mkdirSync(join(cwd, 'uploads'), { recursive: true })
    const app = spawn(process.execPath, ['-e', writer(mode, reconnects)], { cwd })
    const ended = once(app, 'exit')
    t.teardown(async () => void (app.kill(), await ended), { order: -1 })
    await once(app.stdout, 'data')
    const limits = { size: { bytes: 0, files: 0, changedMs: 0 }, timeMs: 30_000 }
    const options = {
      ...limits,
      clock: realClock(),
      disk: realDisk(),
      shared: [join(cwd, 'uploads')]
    }
    const results = new Set<string>()
    for (let count = 0; count < copies; count++) {
      await copyLiveData(cwd, join(folder, `${count}`), options)
      const db = new DatabaseSync(join(folder, `${count}`, 'bank.db'))
      const query =
        'select sum(balance), count(*), (select * from pragma_integrity_check) from accounts'
      results.add(Object.values(db.prepare(query).get() ?? {}).join())
      db.close()
    }
    t.alike([[...results], app.exitCode], [['0,500,ok'], null])
  })
}

test('files that never hold still are not passed off as a copy', async (t) => {
  const folder = await t.tmp()
  const from = join(folder, 'data')
  fs.mkdirSync(from)
  let [steadyMs, changes] = [0, 0]
  const change = (): void => fs.writeFileSync(join(from, `file-${changes++}`), '')
  // Each look at the clock or at a changed file adds another file.
  const clock = { ...realClock(), steadyMs: () => (change(), (steadyMs += 10_000)) }
  const size = { bytes: 0, files: 0, changedMs: 0 }
  const disk = { ...realDisk(), stat: async () => (change(), null) }
  const options = { clock, disk, size, timeMs: 30_000, shared: [] }
  const error = await attempt(() => copyLiveData(from, join(folder, 'copy'), options))
  t.ok(isOtaError(error, 'HELD'))
})

test('an app that overlaps gets its copy before the new version opens the data', async (t) => {
  const open = `const db = new (require('node:sqlite').DatabaseSync)(file + '.db'); globalThis.db = db`
  const node = await openOrdersNode(t, 'persist', {
    a: {
      atStart: `${open}; db.exec('create table accounts (name); insert into accounts values (1)')`
    },
    b: { atStart: `${open}; db.exec('delete from accounts')` }
  })
  t.is(await node.install('b'), 'b')
  const [copy] = await node.host.daemon.deployer.copies.store.list()
  const db = new DatabaseSync(join(String(copy?.path), 'persist/data/orders.db'))
  t.is(db.prepare('select * from accounts').all().length, 1)
  db.close()
  t.absent((await node.history()).some((text) => text.includes('stops before')))
})
