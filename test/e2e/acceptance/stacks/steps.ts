/** The steps that every example app goes through. Each can also run alone. */
import assert from 'node:assert/strict'
import { MINUTE } from '../../../../lib/core/base/units.ts'
import { checkInService, checkNothingLost, checkSchedule } from './checks.ts'
import { startLongJob } from './long-job.ts'
import { assertExit, assertSucceeded, Shop, type ShopOptions } from './shop.ts'
import type { Edit } from './stacks.ts'

const exitCodes = { halted: 17, variablesRefused: 20 }

/** A long job runs across this release. */
async function migration(shop: Shop): Promise<void> {
  await shop.collectBaseline()
  const version = await shop.build(shop.stack.migration)
  const job = await startLongJob(shop)
  const handover = shop.until('the handover', () => shop.loads[job.server]?.version === version)
  await Promise.all([shop.deploy(version), handover.then(() => job.finish())])
  const notes = await shop.database.query(
    `SELECT DISTINCT note FROM receipts WHERE version = '${version}'`
  )
  assert.deepEqual(notes, ['paid'])
}

async function badRelease(shop: Shop, edit: Edit, cause: RegExp): Promise<void> {
  await shop.collectBaseline()
  const version = await shop.build([edit])
  const result = await shop.release(version)
  assertExit(result, exitCodes.halted)
  shop.expectOutput(result, cause)
  const reached = shop.loads.filter((load) => load.versionsSeen.has(version)).length
  assert.ok(reached > 0 && reached < shop.loads.length, `${version} reached ${reached} servers`)
  shop.log(`${version} was halted after ${reached} of ${shop.loads.length} servers`)
}

async function wrongPassword(shop: Shop): Promise<void> {
  await shop.collectBaseline()
  const result = await shop.setLedger('green', 'wrong-Tg48nDs1')
  assertExit(result, exitCodes.variablesRefused)
  shop.expectOutput(result, /password authentication failed/)
}

async function newPassword(shop: Shop): Promise<void> {
  assertSucceeded(await shop.setLedger('green'))
  await shop.database.query('ALTER ROLE blue NOLOGIN')
  const sessions = "SELECT pid FROM pg_stat_activity WHERE usename = 'blue'"
  await shop.until('the old role to be unused', async () => {
    return (await shop.database.query(sessions)).length === 0
  })
}

async function hotfixAndRollback(shop: Shop): Promise<void> {
  const previous = shop.version
  await shop.deploy(await shop.build([]), { isHotfix: true })
  await checkInService(shop)
  shop.log('the hotfix is in service')
  assertSucceeded(await shop.publish('rollback', '--wait', '--timeout', '10m'))
  shop.version = previous
}

/** The server with a long job is taken out of the load balancer, and its service is restarted. */
async function serviceStop(shop: Shop): Promise<void> {
  const { cluster } = shop
  const job = await startLongJob(shop)
  const load = shop.loads[job.server] ?? assert.fail()
  await load.stop()
  const now = Math.floor(Date.now() / MINUTE)
  // Another server takes over within two minutes.
  if (shop.stack.hasOwnScheduler) for (const ahead of [1, 2]) shop.optionalMinutes.add(now + ahead)
  await Promise.all([cluster.stopNode(job.server), job.finish()])
  await cluster.startNode(job.server)
  await cluster.until('the app', () => cluster.nodes[job.server]?.status?.app?.health === 'well')
  load.resume()
}

export const steps: Readonly<Record<string, (shop: Shop) => Promise<void>>> = {
  migration,
  'failing-jobs': (shop) => badRelease(shop, shop.stack.brokenJob, /worker\.1 \| .*pdi\b/),
  'wrong-queue': (shop) =>
    badRelease(
      shop,
      { file: 'ota.json', from: 'receipts', to: 'reciepts' },
      /process worker fell idle/
    ),
  'wrong-password': wrongPassword,
  'new-password': newPassword,
  'hotfix-rollback': hotfixAndRollback,
  'service-stop': serviceStop
}

export async function runStack(options: ShopOptions, names: readonly string[]): Promise<void> {
  const shop = new Shop(options)
  const check = async (name: string): Promise<void> => {
    await checkInService(shop)
    const [jobs, runs] = [await checkNothingLost(shop), await checkSchedule(shop)]
    shop.log(`${name}: ok, with ${jobs} requests and jobs and ${runs} scheduled runs so far`)
  }
  try {
    await shop.open()
    await check('first install')
    for (const name of names) {
      await steps[name]?.(shop)
      await check(name)
    }
    assert.deepEqual(shop.missingOutput, [])
  } finally {
    await shop.close()
  }
}
