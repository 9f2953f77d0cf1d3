import { join } from 'node:path'
import { fromText, toText } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { decodeOtaJson } from '../../records/ota-json/decode.ts'
import { encodePointer, isReleaseName } from '../../records/pointer.ts'
import { makeRunSpec, noLocalApp, readOtaJson, writeRunSpec, type Facts } from '../app/runspec.ts'
import { Home } from '../files/home.ts'
import { daemonIn } from '../launcher/own/script.ts'

/**
 * Readies the home of the daemon's own network: the daemon that was installed stands there as a
 * version like any other, so that there is something to go back to and the first release takes its
 * turn as every other one. Told again it changes nothing. The launcher has noted its name.
 */
export async function layOwnHome(disk: Disk, path: string, facts: Facts): Promise<void> {
  const noted = toText((await disk.read(join(path, 'packaged'))) ?? fromText('')).trim()
  if (!isReleaseName(noted)) {
    throw new OtaError('INTERNAL', `the launcher of "${path}" did not say which daemon it has`, {
      hint: 'stop it and start it again: it is older than [self] network'
    })
  }
  const home = new Home(disk, path)
  await home.prepare()
  const tree = home.tree(noted)
  if ((await disk.stat(home.runSpec(noted))) === null) {
    await disk.makeFolder(tree)
    const text = JSON.stringify({ ...standIn, version: facts.daemon })
    await disk.writeDurable(join(tree, 'ota.json'), fromText(text))
    const ota = decodeOtaJson(fromText(text))
    const spec = makeRunSpec({ release: noted, ota }, noLocalApp, facts)
    await writeRunSpec(disk, home.runSpec(noted), spec)
  }
  if ((await disk.stat(join(path, 'current'))) !== null) return
  const gen = await home.gens.fresh({ schema: 0, class: 'none', from: null, op: 0 })
  const first = {
    v: 1,
    seq: 1,
    op: 0,
    release: noted,
    gen,
    phase: 'committed',
    prev: null
  } as const
  await disk.writeDurable(join(path, 'current'), encodePointer(first))
}

/** What the installed daemon says of itself where releases bring an `ota.json`. */
const standIn = {
  ota: 1,
  name: 'ota-node',
  start: ['node', 'ota-node.js'],
  health: { probe: { alive: 0.1 } },
  state: { class: 'none' }
}

/** `BAD_TREE` for a release that is no daemon, or one that brings state of its own. */
export async function checkDaemon(disk: Disk, tree: string): Promise<void> {
  const { state } = await readOtaJson(disk, tree)
  if (daemonIn(tree) === null) {
    throw new OtaError('BAD_TREE', 'the release holds no daemon', {
      hint: 'its ota.json must start ["node", "SCRIPT"], and SCRIPT must be a file of the tree'
    })
  }
  if (state.class !== 'none') {
    throw new OtaError('BAD_TREE', `a daemon has no state of class ${state.class}`, {
      hint: 'write "state": { "class": "none" }: its memory lies in the home'
    })
  }
}
