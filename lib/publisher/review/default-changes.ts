/** Recognises the defaults that come and go with a section of `ota.json`, and that nobody wrote. */
import { fromText } from '../../core/base/bytes.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { diffDocuments, type Difference } from '../../core/artifact/diff.ts'

const run = ['a']
/** Has each optional section, with only the values that it requires. */
const sample = {
  name: 'a',
  start: run,
  health: '/',
  release: { run },
  verify: { run, peer: { address: run, run } },
  processes: {
    worker: { start: run, health: { probe: { http: '1:/' } } },
    job: { start: run, schedule: '0 0 * * *' }
  }
}
const optionalSection = /^(?:processes|release|verify|peerTest|listen|health\.probe)\./
const requiredValue = /\.(?:name|start|run|address|host|port|path|listen|cron|tag)$/

export function withoutDefaults(
  changes: readonly Difference[],
  otaJson: OtaJson
): readonly Difference[] {
  if (changes.length === 0) return changes
  const defaults = valuesOf(decodeOtaJson(fromText(JSON.stringify(sample))))
  const inherited = valuesOf({ stop: otaJson.stop, limits: otaJson.limits })
  const defaultOf = (path: string): string | undefined => {
    const [, name, field = ''] = /^processes\.([^.]+)\.(.+)/.exec(path) ?? []
    if (name === undefined) return defaults.get(path.replace(/^listen\.\d+/, 'listen.0'))
    const isJob = otaJson.processes?.some((one) => one.name === name && one.schedule !== null)
    const isAdded = changes.some((change) => change.path === `processes.${name}.name`)
    return (
      (isAdded ? inherited.get(field) : undefined) ??
      defaults.get(`processes.${isJob ? 1 : 0}.${field}`)
    )
  }
  return changes.filter(({ path, from, to }) => {
    if (!optionalSection.test(path) || requiredValue.test(path)) return true
    return (from === 'none' ? to : to === 'none' ? from : null) !== defaultOf(path)
  })
}

function valuesOf(document: object): ReadonlyMap<string, string> {
  return new Map(diffDocuments({}, document).map(({ path, to }) => [path, to]))
}
