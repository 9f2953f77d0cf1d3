/**
 * Decides from recorded CPU times which test files `npm test` and CI leave out. That keeps `npm test`
 * under two minutes and `.ci/run` under 35, on two slow cores.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import { repoRoot } from '../paths.ts'

/** From this many CPU seconds, a file's time is recorded, and it runs in CI but not in `npm test`. */
const heavySeconds = 2
/** From this many CPU seconds, a file runs only in the check before a release. */
const slowSeconds = 4.5

/** CI runs these however long they take: one file for each path through real I/O, and for each simulation. */
export const alwaysInCi: Readonly<Record<string, string>> = {
  'e2e/builder/source-build': 'a build from source',
  'e2e/cli/publish/keys': 'keys on disk',
  'e2e/cli/publish/pack': 'packing real folders',
  'e2e/compat/homes': 'the homes of earlier releases',
  'e2e/compat/inputs': 'the input files of the last release',
  'e2e/compat/migration': 'the migration of a home',
  'e2e/compat/mixed': 'a network with nodes of the last release',
  'e2e/containers/one-node': 'a container under a daemon',
  'e2e/crash/simulated-kills': 'a kill at every step of an upgrade',
  'e2e/daemon/self-update': 'an upgrade of Upswell itself',
  'e2e/deploy/app-user': 'an app under its own account',
  'e2e/deploy/exec': 'commands in the environment of the app',
  'e2e/deploy/params': 'a change of variables',
  'e2e/deploy/shadow': 'a shadow run',
  'e2e/feed/download-routes': 'downloads from peers and mirrors',
  'e2e/fleet/analysis-errors': 'the analysis of real requests',
  'e2e/fleet/fast-plan': 'a rollout on real daemons',
  'e2e/fleet/peer-seeding': 'downloads between daemons',
  'e2e/histories/clusters': 'the histories of clusters',
  'e2e/histories/gross': 'the histories of failing releases',
  'e2e/histories/outages': 'the histories of outages',
  'e2e/histories/words': 'the output in the histories',
  'e2e/host/launcher/launcher': 'the launcher and its daemon',
  'e2e/network/nat': 'peers behind NAT',
  'e2e/offline/offline-guide': 'bundles',
  'e2e/package/readme': "the README's commands on the npm package",
  'e2e/rollout/hotfix': 'simulated hotfixes',
  'e2e/rollout/shadow-phase': 'simulated shadow runs',
  'e2e/rollout/staged-plan': 'simulated stages, and attacks on them',
  'e2e/updater/histories': 'the histories of apps that embed the library',
  'e2e/updater/online': 'the updater with real peers',
  'integration/cli/publish/ask': 'signing requests',
  'integration/cli/publish/private': 'private releases',
  'integration/cli/publish/release': 'a release from the command line',
  'integration/core/artifact/compression': 'packed bytes on several versions of Node',
  'integration/daemon/node/histories': "the histories of one node's decisions",
  'integration/host/deploy/activate': 'an upgrade of a real process',
  'integration/host/deploy/client-matrix': "an upgrade as the app's clients see it",
  'integration/host/deploy/data-copies': "copies of the app's data",
  'integration/library/bare/guide': 'the library on Bare',
  'integration/library/updater/electron': 'the updater in the layout of an Electron app',
  'integration/library/updater/updater': 'the updater with real processes',
  'integration/net/feed/peers': 'the choice of peers for a download'
}

const timesFile = join(repoRoot, 'test/support/run/times.json')
/** CPU seconds by file. Null stands for a slow file whose time has yet to be recorded. */
const recorded = v.parse(
  v.record(v.string(), v.nullable(v.number())),
  JSON.parse(readFileSync(timesFile, 'utf8'))
)

export const recordedFiles: readonly string[] = Object.keys(recorded)

export function cpuSecondsOf(file: string): number {
  return file in recorded ? (recorded[file] ?? slowSeconds) : 0
}

export function isHeavy(file: string): boolean {
  return cpuSecondsOf(file) >= heavySeconds
}

/** The checks of the repository, and of attacks other than fuzzing and floods, always run in CI. */
export function isSlow(file: string): boolean {
  if (/^test\/(?:repo|security|e2e\/security)\//.test(file))
    return /fuzz|flooding|feed-load|source-build/.test(file) && cpuSecondsOf(file) >= slowSeconds
  return cpuSecondsOf(file) >= slowSeconds && !(file.slice(5, -'.test.ts'.length) in alwaysInCi)
}

type Runs = ReadonlyMap<string, { readonly cpuSeconds: number }>

/** Replaces the recorded times of the files that have run. */
export function recordTimes(runs: Runs): void {
  const measured = [...runs].map(
    ([file, run]) => [file, Number(run.cpuSeconds.toFixed(1))] as const
  )
  const entries = [...new Map([...Object.entries(recorded), ...measured])]
    .filter(([, seconds]) => seconds === null || seconds >= heavySeconds)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
  writeFileSync(timesFile, `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`)
}

/** Above `heavySeconds`, because the first file of a batch also loads the modules of the others. */
const maxQuickSeconds = 4
/** On a slower machine, the limit is this share of all files' CPU time instead. */
const maxQuickShare = 0.02

/** Names the files of `npm test` that have grown heavy. CPU time varies too much to fail a run for it. */
export function heavyFileWarnings(runs: Runs): string[] {
  const total = [...runs.values()].reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0)
  return [...runs]
    .filter(([, { cpuSeconds }]) => cpuSeconds > Math.max(maxQuickSeconds, maxQuickShare * total))
    .map(
      ([file, { cpuSeconds }]) =>
        `too heavy for "npm test": ${file} took ${cpuSeconds.toFixed(1)} CPU seconds. ` +
        'Make it faster, or run it with --record.'
    )
}
