/** Finds the Node that runs a release's command, since a desktop app may bring the only one. */
import { constants, createReadStream } from 'node:fs'
import { delimiter, isAbsolute, join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import { MIB } from '../../core/base/units.ts'
import { isAccessible } from '../../host/system/files.ts'
import { isBare, isElectron, isPlainNode } from '../../host/system/packaged-host.ts'

/** In Electron's binary, the version and number of the fuses follow this text, and then the fuses. */
const fuseSentinel = 'dL7pKGdnNz796PbbjQWNKmHXBZaB9tsX'
const firstFuseOffset = fuseSentinel.length + 2

/** Throws `HOST_UNSUPPORTED` if this executable would start the app again, and there is no other. */
export async function nodeProgram(): Promise<string> {
  if (isPlainNode()) return process.execPath
  const runsAsNode = isElectron() ? await readRunAsNodeFuse() : false
  if (runsAsNode === true) return process.execPath
  const found = await findNode()
  if (found !== null) return found
  if (runsAsNode === null) return process.execPath
  const host = isBare() ? 'this is Bare' : 'this is a single executable'
  const why = isElectron() ? "Electron's runAsNode fuse is off" : host
  throw new OtaError('HOST_UNSUPPORTED', `the validate command needs Node, but ${why}`, {
    hint: 'install Node, or pass runValidation: false and check the release in this program'
  })
}

async function findNode(): Promise<string | null> {
  const name = process.platform === 'win32' ? 'node.exe' : 'node'
  for (const folder of (process.env['PATH'] ?? '').split(delimiter).filter(isAbsolute)) {
    if (await isAccessible(join(folder, name), constants.X_OK)) return join(folder, name)
  }
  return null
}

/** Whether Electron honours `ELECTRON_RUN_AS_NODE`. Null if the binary shows no fuses. */
async function readRunAsNodeFuse(): Promise<boolean | null> {
  const framework = '../../Frameworks/Electron Framework.framework/Electron Framework'
  const binary =
    process.platform === 'darwin' ? join(process.execPath, framework) : process.execPath
  const state = await readFirstFuse(binary).catch(() => null)
  // `p` is on only in a packaged app, and `d` only during development.
  const enabled = ['1', 'defaultApp' in process && process.defaultApp === true ? 'd' : 'p']
  return state === null ? null : enabled.includes(state)
}

async function readFirstFuse(path: string): Promise<string | null> {
  let text = ''
  for await (const piece of createReadStream(path, { encoding: 'latin1', highWaterMark: MIB })) {
    text = text.slice(-firstFuseOffset) + String(piece)
    const index = text.indexOf(fuseSentinel)
    const state = index < 0 ? undefined : text[index + firstFuseOffset]
    if (state !== undefined) return state
  }
  return null
}
