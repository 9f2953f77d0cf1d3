import { createServer } from 'node:net'
import { join } from 'node:path'
import test from 'brittle'
import { startMeasuredNode } from '../../support/fleet/measured-node.ts'
import { assert } from '../../../lib/core/base/assert.ts'
import { runningPid } from '../../../lib/host/launcher/process/pid-files.ts'
import { phaseOf } from '../../support/fleet/test-fleet.ts'
import { reservePort } from '../../support/ports.ts'

test(
  'a good release completes after a database outage and a daemon crash',
  { timeout: 400_000 },
  async (t) => {
    const databasePort = await reservePort()
    const database = createServer((socket) => socket.on('error', () => undefined).end())
    database.listen(databasePort, '127.0.0.1')
    t.teardown(() => void database.close())
    const { member, answers, ...node } = await startMeasuredNode(t, { databasePort })
    const release = await node.release({})
    await node.waitFor('the upgrade', () => answers.includes('2.0.0'))
    database.close()
    // The status shows a state before it is saved, and the log only afterwards.
    const isSaved = async () => (await node.states()).endsWith('outage')
    await node.waitFor('the outage', () => member.status?.analysis?.state === 'outage' && isSaved())
    t.is(member.status?.running?.label, '1.0.0')
    t.is(member.status?.rollout?.good, 0, 'no success is reported while the analysis is pending')
    const baseline = member.status?.analysis?.old
    const daemon = runningPid(join(member.home, 'run', 'pids'), 'daemon')
    assert(daemon !== null, 'the daemon is running')
    process.kill(daemon, 'SIGKILL')
    database.listen(databasePort, '127.0.0.1')
    await node.waitFor('completion', () => phaseOf(member, release) === 'completed')
    t.is(await node.states(), 'measuring regressed verifying outage retrying measuring passed')
    t.alike(member.status?.analysis?.old, baseline, 'the baseline survived the daemon')
    t.alike(member.status?.quarantine, [])
  }
)
