/** A home that cannot be written opens, whatever repairs its statements need. */
import * as fs from 'node:fs'
import test from 'brittle'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  openHomeAuthority,
  openUnrepairedAuthority
} from '../../../../lib/daemon/context/open-authority.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import {
  foundNetwork,
  idOfStatement,
  makeRelease,
  signRelease,
  wire
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const join = { network: network.id, checkpoint: null }
const release = (seq: number) => signRelease(network.id, makeRelease(network.id, { seq }))
const name = toZ32(idOfStatement(release(1)))
const refuse = () => Promise.reject(new OtaError('NO_SPACE', 'the disk is full'))
const ports = { clock: realClock(), disk: realDisk(), log: noop }
const full = {
  ...ports,
  disk: { ...ports.disk, writeDurable: refuse, rename: refuse, remove: refuse }
}

const damages: Record<string, (home: string) => void> = {
  'no seen file': (home) => fs.rmSync(`${home}/seen`),
  'no digests': (home) => fs.rmSync(`${home}/digests`),
  'an unfinished move': (home) => fs.cpSync(`${home}/trusted/${name}`, `${home}/pending/${name}`),
  'a damaged statement': (home) => fs.writeFileSync(`${home}/pending/${name}`, 'damaged')
}

for (const [what, damage] of Object.entries(damages)) {
  test(`a full home with ${what} opens, and takes no new statement`, async (t) => {
    const home = await t.tmp()
    const first = await openHomeAuthority(ports, home, join)
    for (const statement of [network.first, release(1)]) await first.intake(wire(statement), 'test')
    damage(home)
    const repairing = openHomeAuthority(full, home, join)
    // Only the digests need not be written before the state is used.
    if (what === 'no digests') t.is((await repairing).trustState.releases.length, 1)
    else await t.exception(repairing, /the disk is full/)
    const authority = await openUnrepairedAuthority(full, home, join)
    await t.exception(authority.intake(wire(release(2)), 'test'), /the disk is full/)
    t.is(authority.writeError, 'NO_SPACE')
    t.is(authority.trustState.releases.length, 1)
  })
}
