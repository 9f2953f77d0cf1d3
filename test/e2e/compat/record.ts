import { writeFileSync } from 'node:fs'
import { released } from './builds.ts'
import { fixturePath, type Contract } from '../../support/compat/contract.ts'
import { readHomes, restoreHomes, saveHomes } from './homes.ts'
import { runScenario } from './scenario.ts'
import { emittedNames, exportsOf } from './surface.ts'
import { Workspace } from './workspace.ts'

// Records fixtures/compat from the released build: `node dist/test/e2e/compat/record.js`.

const build = await released()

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
  /runs\.\*\.\w+Ms:|runs\.\*\.(?:front\.|late\[)/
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

/** Runs `observe` twice and keeps what both runs agree on. */
async function record(name: string, observe: (w: Workspace) => Promise<Contract>): Promise<void> {
  const run = async (): Promise<Contract> => {
    const w = new Workspace()
    try {
      return await observe(w)
    } finally {
      await w.close()
    }
  }
  const [first, second] = [await run(), await run()]
  const common = Object.entries(first).flatMap(([subject, entries]) => {
    const others = second[subject]
    return others ? [[subject, entries.filter((entry) => others.includes(entry))] as const] : []
  })
  save(name, Object.fromEntries(common))
}

save('exports.json', await exportsOf(build))
save('emitted.json', emittedNames(build, '\\b(?:log|tell|result|gauge)'))
await record('scenario.json', async (w) => {
  await runScenario(w, build)
  saveHomes(w)
  return w.seen.contract()
})
await record('homes.json', async (w) => {
  restoreHomes(w)
  return await readHomes(w, build)
})
