import { join } from 'node:path'
import { fromText, toText } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { encodePointer, isReleaseName } from '../../core/records/current-pointer.ts'
import {
  makeRunSpec,
  noLocalApp,
  readOtaJson,
  writeRunSpec,
  type HostFacts
} from './spec/runspec.ts'
import { Home } from './home/home.ts'
import { findDaemonScript } from '../launcher/self-update/home-files.ts'

/**
 * Prepares the self-update home. The packaged daemon, named by the launcher, is installed as an
 * ordinary version, so that the first release follows the normal rollout and can be rolled back.
 * Idempotent.
 */
export async function prepareSelfUpdateHome(
  disk: Disk,
  path: string,
  facts: HostFacts
): Promise<void> {
  const packaged = toText((await disk.read(join(path, 'packaged'))) ?? fromText('')).trim()
  if (!isReleaseName(packaged)) {
    throw new OtaError('INTERNAL', `the launcher of "${path}" did not say which daemon it has`, {
      hint: 'restart ota-node: the launcher was started before [self] network was set'
    })
  }
  const home = new Home(disk, path)
  await home.prepare()
  const tree = home.tree(packaged)
  if ((await disk.stat(home.runSpec(packaged))) === null) {
    await disk.makeFolder(tree)
    const text = JSON.stringify({ ...packagedOtaJson, version: facts.daemon })
    await disk.writeDurable(join(tree, 'ota.json'), fromText(text))
    const ota = decodeOtaJson(fromText(text))
    const spec = makeRunSpec({ release: packaged, ota }, noLocalApp, facts)
    await writeRunSpec(disk, home.runSpec(packaged), spec)
  }
  if ((await disk.stat(join(path, 'current'))) !== null) return
  const gen = await home.gens.fresh({ schema: 0, class: 'none', from: null, op: 0 })
  const first = {
    v: 1,
    seq: 1,
    op: 0,
    release: packaged,
    gen,
    phase: 'committed',
    prev: null
  } as const
  await disk.writeDurable(join(path, 'current'), encodePointer(first))
}

/** The `ota.json` that represents the packaged daemon. */
const packagedOtaJson = {
  ota: 1,
  name: 'ota-node',
  start: ['node', 'ota-node.js'],
  health: { probe: { alive: 0.1 } },
  state: { class: 'none' }
}

/** Throws `BAD_TREE` unless the release is a daemon without app state. */
export async function checkDaemon(disk: Disk, tree: string): Promise<void> {
  const { state } = await readOtaJson(disk, tree)
  if (findDaemonScript(tree) === null) {
    throw new OtaError('BAD_TREE', 'the release holds no daemon', {
      hint: 'its ota.json must start ["node", "SCRIPT"], and SCRIPT must be a file of the tree'
    })
  }
  if (state.class !== 'none') {
    throw new OtaError('BAD_TREE', `a daemon has no state of class ${state.class}`, {
      hint: 'set "state": { "class": "none" }: the daemon keeps its data in the home'
    })
  }
}
