import { writeFileSync } from 'node:fs'
import { agedArchive, readAged, runAged } from './aged.ts'
import { lastRelease, released, releases, type Build } from './builds.ts'
import { fixturePath, type Contract } from '../../support/compat/contract.ts'
import { enterOwnNetwork } from '../../support/own-network.ts'
import { readHomes, restoreHomes, saveHomes, scenarioArchive, type Archive } from './homes.ts'
import { runScenario } from './scenario.ts'
import { featureArchive, readFeatures, runFeatures } from './features.ts'
import { fleetArchive, readFleet, runFleet } from './fleet.ts'
import { readServers, runServers, serverArchive } from './servers.ts'
import { commandsOf, emittedNames, exportsOf } from './surface.ts'
import { Workspace } from './workspace.ts'

// Records fixtures/compat from a released build: `node dist/test/e2e/compat/record.js NAME PART...`.

const [releaseName, ...parts] = process.argv.slice(2)
const release = releases.find(({ name }) => name === releaseName)
if (release === undefined)
  throw new Error(`name one of: ${releases.map(({ name }) => name).join()}`)
if (parts.includes('servers') && !enterOwnNetwork(['gcc', 'runc', 'slirp4netns']))
  throw new Error('the part "servers" needs root, gcc, runc and slirp4netns')
if (parts.some((part) => ['fleet', 'aged'].includes(part)) && !enterOwnNetwork(['ip']))
  throw new Error('the parts "fleet" and "aged" need root and iproute2')
const build = await released(release)

/** Output that a correct build may or may not produce, depending on timing or on the machine. */
const UNSTABLE: readonly RegExp[] = [
  /haltStage:|\.told\[/,
  /^log (?:apply|hold): state=/,
  /^log (?:gossip-|seeding|progress|era-unsupported)|^library event (?:peer|progress)|\.silent|daemon\/peers/,
  /^(?:log snapshot|file node\/daemon\/shadow).*(?:how|selfCheck)=/,
  /^launcher reply list: .*(?:=|slots\.b\.)/,
  /^(?:link status|note rollout|log rollout|file library|ota-publish watch).*(?:phase|state|verdict)=/,
  /(?:^| |\.)(?:rollout\.phase|first|phoneHome)=|=announced$|onShort=postpone/,
  /run\.env\.(?!OTA_|PORT)|machine\.(?:limits\.\w+\.\w+|\w+)[:=]/,
  /runs\.\*\.\w+Ms:|runs\.\*\.(?:front\.|late\[)/,
  /nodes\[\]\.(?:(?:names\[\]\.)?name=|state=|channel=site|reason\.)|usage\[/,
  /^file updates\/(?:status\.json|network\/memory\.json): .*=/,
  /way=|route=|what=warm-over/
]

function isStable(text: string): boolean {
  return !UNSTABLE.some((pattern) => pattern.test(text))
}

function save(name: string, contract: Contract): void {
  const lines = Object.entries(contract)
    .filter(([subject]) => isStable(`${subject}: `))
    .map(([subject, all]) => {
      const stable = all.filter((entry) => isStable(`${subject}: ${entry}`))
      // `a.b=c` implies `a.b` and `a`.
      const needed = stable.filter(
        (entry) =>
          !stable.some(
            (other) => other.startsWith(entry) && /^[.:=[]/.test(other.slice(entry.length))
          )
      )
      return `${JSON.stringify(subject)}: ${JSON.stringify(subject === 'files' ? stable : needed)}`
    })
  writeFileSync(fixturePath(name), `{\n${lines.join(',\n')}\n}\n`)
}

async function inWorkspace(observe: (w: Workspace) => Promise<Contract>): Promise<Contract> {
  const w = new Workspace()
  try {
    return await observe(w)
  } finally {
    await w.close()
  }
}

/** Runs `observe` twice and keeps what both runs agree on. */
async function record(name: string, observe: (w: Workspace) => Promise<Contract>): Promise<void> {
  const [first, second] = [await inWorkspace(observe), await inWorkspace(observe)]
  const common = Object.entries(first).flatMap(([subject, entries]) => {
    const others = second[subject]
    return others ? [[subject, entries.filter((entry) => others.includes(entry))] as const] : []
  })
  save(name, Object.fromEntries(common))
}

const { fixtures } = release
const recordings: Readonly<Record<string, () => void | Promise<void>>> = {
  exports: async () => save(`${fixtures}exports.json`, await exportsOf(build)),
  commands: () => save(`${fixtures}commands.json`, commandsOf(build)),
  emitted: () =>
    save(`${fixtures}emitted.json`, emittedNames(build, '\\b(?:log|tell|result|gauge)')),
  scenario: () =>
    recordRun({ run: runScenario, read: readHomes }, 'scenario', scenarioArchive(release)),
  features: () =>
    recordRun({ run: runFeatures, read: readFeatures }, 'features', featureArchive(release)),
  servers: () => recordRun({ run: runServers, read: readServers }, null, serverArchive(release)),
  fleet: () => recordRun({ run: runFleet, read: readFleet }, null, fleetArchive(release)),
  aged: () => recordRun({ run: runAged, read: readAged }, null, agedArchive(release))
}

interface Steps {
  readonly run: (w: Workspace, build: Build) => Promise<void>
  readonly read: (w: Workspace, build: Build) => Promise<Contract>
}

/** Records the homes that a run leaves, the values read from them, and as `name` what it prints. */
async function recordRun(
  { run, read }: Steps,
  name: string | null,
  archive: Archive
): Promise<void> {
  const observe = async (w: Workspace): Promise<Contract> => {
    await run(w, build)
    saveHomes(w, archive)
    return w.seen.contract()
  }
  await (name === null || release !== lastRelease
    ? inWorkspace(observe)
    : record(`${fixtures}${name}.json`, observe))
  await record(archive.name.replace(/\.br$/, ''), async (w) => {
    restoreHomes(w, archive)
    return await read(w, build)
  })
}

for (const part of parts) {
  const recording = recordings[part]
  if (recording === undefined) throw new Error(`unknown part "${part}"`)
  await recording()
}
