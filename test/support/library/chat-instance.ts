/** Runs the guide's peer-to-peer example as it is printed, confined to a DHT on loopback. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { readExamples } from '../docs/markdown-examples.ts'
import { repoRoot } from '../paths.ts'

const packages = ['compact-encoding', 'corestore', 'hyperdht', 'hyperswarm', 'protomux']

export function chatExample(): string {
  const [block] = readExamples(join(repoRoot, 'docs/library.md#Embed in a peer-to-peer app'))
  if (block?.tag !== 'block') throw new Error('the guide has no example of a chat')
  return block.text
}

/** A version that fails on this share of its messages. */
export function chatVersion(label: string, failedShare: number): Record<string, string> {
  const main = `export function render(text) {
  if (Math.random() < ${failedShare}) throw new Error('cannot render')
  return text.trim()
}
`
  return { 'main.mjs': main, 'ota.json': JSON.stringify({ ota: 1, name: 'chat', version: label }) }
}

interface ChatOptions {
  readonly network: string
  readonly invite: string
  readonly slot: number
  /** `HOST:PORT,…` */
  readonly bootstrap: string
  /** The time between the lines that its user types. */
  readonly typesEveryMs: number
}

export class ChatInstance {
  /** The version of each load, oldest first. */
  readonly versions: string[] = []
  /** Lines that are neither a version nor what a user has typed. */
  readonly unexpected: string[] = []
  messages = 0
  readonly #child: ChildProcess
  readonly #typing: NodeJS.Timeout

  constructor(folder: string, options: ChatOptions) {
    for (const name of ['node_modules', 'app']) mkdirSync(join(folder, name), { recursive: true })
    symlinkSync(repoRoot, join(folder, 'node_modules/upswell'))
    for (const name of packages)
      symlinkSync(join(repoRoot, 'node_modules', name), join(folder, 'node_modules', name))
    for (const [name, text] of Object.entries(chatVersion('1.0.1', 0.01)))
      writeFileSync(join(folder, 'app', name), text)
    writeFileSync(join(folder, 'launcher.mjs'), launcher(options))
    const child = spawn(process.execPath, ['launcher.mjs'], { cwd: folder, env: {} })
    this.#child = child
    child.stdin.on('error', (error) => this.unexpected.push(String(error)))
    this.#typing = setInterval(() => child.stdin.write('hello there\n'), options.typesEveryMs)
    for (const stream of [child.stdout, child.stderr]) {
      createInterface(stream).on('line', (line) => {
        if (line === 'hello there') return void this.messages++
        appendFileSync(join(folder, 'output.log'), `${new Date().toISOString()} ${line}\n`)
        if (line.startsWith('version ')) this.versions.push(line.slice('version '.length))
        else this.unexpected.push(line)
      })
    }
  }

  get runs(): string | undefined {
    return this.versions.at(-1)
  }

  async stop(): Promise<void> {
    clearInterval(this.#typing)
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    this.#child.kill('SIGKILL')
    await once(this.#child, 'close')
  }
}

function launcher({ network, invite, slot, bootstrap }: ChatOptions): string {
  const dht = { bootstrap: bootstrap.split(','), host: '127.0.0.1', firewalled: false }
  const log =
    "(event, facts) => fs.appendFileSync('events.log', JSON.stringify([new Date(), event, facts]) + '\\n')"
  const replacements = {
    'new Hyperswarm()': `new Hyperswarm({ dht: new DHT(${JSON.stringify(dht)}) })`,
    "'NETWORK'": JSON.stringify(network),
    "'INVITE'": `${JSON.stringify(invite)}, slot: ${slot}, log: ${log}`
  }
  let source = chatExample()
  for (const [text, replacement] of Object.entries(replacements)) {
    if (!source.includes(text)) throw new Error(`the example lacks ${text}`)
    source = source.replace(text, () => replacement)
  }
  return `import fs from 'node:fs'\nimport DHT from 'hyperdht'\n${source}`
}
