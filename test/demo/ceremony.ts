import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { publish, type Final, type DemoSigner, type Publish } from './processes.ts'
import type { Shipped } from './releases.ts'

/** Runs the signing workflow for three signers with separate keys and stores. */
export class Ceremony {
  readonly #sharedFolder: string
  readonly #signers: readonly DemoSigner[]
  readonly #network: readonly string[]
  readonly #publish: Publish
  #join = ''
  #releases = 0
  #nodes = 0

  private constructor(
    sharedFolder: string,
    signers: readonly DemoSigner[],
    network: readonly string[],
    run: Publish
  ) {
    this.#sharedFolder = sharedFolder
    this.#signers = signers
    this.#network = network
    this.#publish = run
  }

  /**
   * Creates three key pairs and a network in which any two signers may release and any one may
   * brake. By default commands run as child processes.
   */
  static async create(root: string, bootstrap: string, run: Publish = publish): Promise<Ceremony> {
    const sharedFolder = join(root, 'desk')
    await mkdir(sharedFolder)
    const signers = ['a', 'b', 'c'].map((name) => ({
      home: join(root, `signer-${name}`),
      passphrase: `demo pass phrase of signer-${name}`
    }))
    for (const signer of signers) await mkdir(signer.home)
    const network = ['--bootstrap', bootstrap, '--host', '127.0.0.1']
    const ceremony = new Ceremony(sharedFolder, signers, network, run)
    await ceremony.#makeNetwork()
    return ceremony
  }

  get join(): string {
    return this.#join
  }

  get inviteFile(): string {
    return join(this.#sharedFolder, 'demo.invite')
  }

  get publisher(): DemoSigner {
    return this.person(0)
  }

  /** The path of a shared file, such as `r1.req` (first release) or `signer-a.card`. */
  file(name: string): string {
    return join(this.#sharedFolder, name)
  }

  /** Command-line flags for connecting to the network. */
  get network(): readonly string[] {
    return this.#network
  }

  /** Packs, proposes, signs (two of three) and commits a release. Returns its id. */
  async release(
    shipped: Shipped,
    options: {
      readonly plan: object
      readonly seeds: number
      /** False skips patches, which is faster. */
      readonly patches?: boolean
      readonly channel?: string
      readonly kind?: 'params' | 'code' | 'stateful'
    }
  ): Promise<string> {
    const name = join(this.#sharedFolder, `r${++this.#releases}`)
    const planFile = `${name}.plan.json`
    await writeFile(planFile, JSON.stringify(options.plan, null, 2))
    const quick = options.patches === false ? ['--no-patches'] : []
    await this.#publish(this.person(0), ['pack', shipped.folder, ...quick, '-o', `${name}.pack`])
    const { channel = 'stable', kind: depth = 'code' } = options
    const kind = ['--channel', channel, '--kind', depth, '--label', shipped.label]
    const fleet = options.seeds === 0 ? [] : ['--nodes', String(this.#nodes)]
    const plan = ['--plan', planFile, ...fleet]
    const propose = ['propose', `${name}.pack`, ...kind, ...plan, '-o', `${name}.req`]
    await this.#publish(this.person(0), propose)
    for (const [index, letter] of ['a', 'b'].entries()) {
      await this.#sign(index, `${name}.req`, `${name}.${letter}.sig`, ['--build', shipped.folder])
    }
    const copies = options.seeds === 0 ? ['--alone'] : ['--seeds', String(options.seeds)]
    const commit = ['commit', `${name}.req`, `${name}.a.sig`, `${name}.b.sig`, ...copies]
    const final = await this.#publish(this.person(0), [
      ...commit,
      '--timeout',
      '60s',
      ...this.#network
    ])
    return stringField(final, 'release')
  }

  /** Drafts a quorum statement, collects two signatures and publishes it. */
  async decide(name: string, args: readonly string[]): Promise<void> {
    const file = join(this.#sharedFolder, name)
    await this.#publish(this.person(0), [...args, '-o', `${file}.req`])
    for (const [index, letter] of ['a', 'b'].entries()) {
      await this.#sign(index, `${file}.req`, `${file}.${letter}.sig`, [])
    }
    const signatures = [`${file}.a.sig`, `${file}.b.sig`]
    const commit = ['commit', `${file}.req`, ...signatures, '--seeds', '1', '--timeout', '60s']
    await this.#publish(this.person(0), [...commit, ...this.#network])
  }

  async #makeNetwork(): Promise<void> {
    const cards: string[] = []
    for (const [index, letter] of ['a', 'b', 'c'].entries()) {
      const label = `signer-${letter}`
      const card = join(this.#sharedFolder, `${label}.card`)
      const keys = [
        'keys',
        'new',
        '--label',
        label,
        '--memory',
        '64MiB',
        '--passphrase-fd',
        '3',
        '-o',
        card
      ]
      await this.#publish(this.person(index), keys)
      cards.push('--card', card)
    }
    const t1 = join(this.#sharedFolder, 't1')
    const enroller = ['--enroller', join(this.#sharedFolder, 'signer-a.card')]
    const roles = ['--root', '2', '--release', '2', '--brake', '1', ...enroller]
    await this.#publish(this.person(0), [
      'init',
      '--name',
      'demo',
      ...cards,
      ...roles,
      '-o',
      `${t1}.req`
    ])
    const signatures: string[] = []
    for (const [index, letter] of ['a', 'b', 'c'].entries()) {
      await this.#sign(index, `${t1}.req`, `${t1}.${letter}.sig`, [])
      signatures.push(`${t1}.${letter}.sig`)
    }
    const commit = ['commit', `${t1}.req`, ...signatures, '--alone', ...this.#network]
    const final = await this.#publish(this.person(0), commit)
    this.#join = stringField(final, 'join')
    await this.#publish(this.person(1), ['join', this.#join, '--timeout', '1s', ...this.#network])
  }

  async #sign(
    index: number,
    request: string,
    signatureFile: string,
    extraArgs: readonly string[]
  ): Promise<void> {
    const label = `signer-${'abc'[index] ?? ''}`
    const key = ['--key', label, '--passphrase-fd', '3']
    await this.#publish(this.person(index), [
      'sign',
      request,
      ...key,
      ...extraArgs,
      '-o',
      signatureFile
    ])
  }

  /** `extraArgs` are passed to `ota-publish invite`. */
  async invite(slots: number, extraArgs: readonly string[] = []): Promise<void> {
    this.#nodes = slots
    const key = ['--key', 'signer-a', '--passphrase-fd', '3']
    const labels = ['--slots', String(slots), '--label', 'operator=demo']
    await this.#publish(this.person(0), [
      'invite',
      ...labels,
      ...extraArgs,
      ...key,
      '-o',
      this.inviteFile
    ])
    await readFile(this.inviteFile)
  }

  /** Signers a, b and c by index. */
  person(index: number): DemoSigner {
    const signer = this.#signers[index]
    if (signer === undefined) throw new Error(`there is no signer ${index}`)
    return signer
  }
}

function stringField(final: Pick<Final, 'data'>, name: string): string {
  const value = final.data[name]
  if (typeof value !== 'string') throw new Error(`the command printed no "${name}"`)
  return value
}
