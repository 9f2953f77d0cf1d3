/** Builds releases from the kubo recipe, and uses the kubo that an operator runs. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { condaProgram } from '../../../support/conda.ts'
import { repoRoot } from '../../../support/paths.ts'
import type { Participant } from './participant.ts'

const program = (): string => condaProgram('kubo', '0.40.1', 'ipfs')

interface Changes {
  /** Keys that replace those of the recipe's `ota.json`; `undefined` removes one. */
  readonly ota?: object
  readonly editScript?: (script: string) => string
}

/** Writes the folder `build`. The release notes each of its starts, for `startsOf`. */
export function writeBuild(maintainer: Participant, version: string, changes: Changes = {}): void {
  const { ota = {}, editScript = String } = changes
  cpSync(join(repoRoot, 'fixtures/examples/kubo'), maintainer.path('build'), { recursive: true })
  cpSync(program(), maintainer.path('build/ipfs'), { force: false })
  const read = (name: string): string => readFileSync(maintainer.path(`build/${name}`), 'utf8')
  const recipe = JSON.parse(read('ota.json')) as object
  maintainer.write('build/ota.json', JSON.stringify({ ...recipe, version, ...ota }))
  const note = `echo ${version} >>"$IPFS_PATH/../starts"\n`
  maintainer.write('build/start.sh', note + editScript(read('start.sh')))
}

/** The versions that have ever started on an operator's machine, in order. */
export function startsOf(operator: Participant): readonly string[] {
  const path = operator.path('starts')
  return existsSync(path) ? [...new Set(readFileSync(path, 'utf8').trim().split('\n'))] : []
}

async function ipfs(operator: Participant, ...args: readonly string[]): Promise<string> {
  return await operator.exec(program(), ...args)
}

/** Gives each operator a repository that names only the others, and none of the public services. */
export async function createRepositories(operators: readonly Participant[]): Promise<void> {
  const peers: { ID: string; Addrs: string[] }[] = []
  for (const operator of operators) {
    await ipfs(operator, 'init', '--profile', 'autoconf-off')
    const ID = await ipfs(operator, 'config', 'Identity.PeerID')
    peers.push({ ID, Addrs: [`/ip4/${operator.site.publicAddress}/tcp/4001`] })
  }
  for (const [index, operator] of operators.entries()) {
    const config = {
      ...(JSON.parse(readFileSync(operator.path('.ipfs/config'), 'utf8')) as object),
      Bootstrap: [],
      Peering: { Peers: peers.toSpliced(index, 1) },
      Routing: { Type: 'dht' },
      AutoTLS: { Enabled: false },
      Discovery: { MDNS: { Enabled: false } },
      Swarm: { DisableNatPortMap: true }
    }
    operator.write('.ipfs/config', JSON.stringify(config))
    // The recipe must migrate a repository that an earlier kubo has left.
    if (index === 0) operator.write('.ipfs/version', '17\n')
    operator.configure(
      `[app.env]\nIPFS_PATH = "${operator.path('.ipfs')}"\nIPFS_TELEMETRY = "off"\n`
    )
  }
}

/** Adds a new file on one machine, and fetches it on another. */
export async function transferFile(from: Participant, to: Participant): Promise<void> {
  // Without this flag, the command would lock the repository while the daemon is down.
  const api = ['--api', '/ip4/127.0.0.1/tcp/5001', '--timeout', '60s']
  const text = randomUUID()
  from.write('file.txt', text)
  const cid = await ipfs(from, ...api, 'add', '--quiet', 'file.txt')
  assert.equal(await ipfs(to, ...api, 'cat', cid), text)
}
