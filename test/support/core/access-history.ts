/**
 * Plays a random history of a private network through the command line, and checks who can read,
 * and whom old and new nodes take for a member.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { equal, fromText, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { readerPairOf, unlockKey } from '../../../lib/publisher/keys/key-store.ts'
import { openContext } from '../../../lib/publisher/open-context.ts'
import { requireAuthority } from '../../../lib/publisher/trust-store.ts'
import { channelKeysOf, type KeyRecord } from '../../../lib/core/records/authority/key-record.ts'
import {
  decodeMembership,
  type Membership
} from '../../../lib/core/records/authority/membership.ts'
import { envelopeOf } from '../../../lib/core/records/authority/privacy.ts'
import { decodeInviteFile, type InviteFile } from '../../../lib/core/records/signer-exchange.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { claimSlot } from '../../../lib/core/trust/invites.ts'
import { verifyMembership } from '../../../lib/core/trust/membership.ts'
import { boxPairFromSeed, openBox, type BoxPair } from '../../../lib/core/trust/private/box.ts'
import { heldRecords } from '../../../lib/core/trust/private/held-records.ts'
import {
  deriveSlotKeys,
  nodeSeed,
  pathTo,
  type SlotKeys
} from '../../../lib/core/trust/private/key-tree.ts'
import { split } from '../../../lib/core/trust/private/record-boxes.ts'
import { openRelease } from '../../../lib/core/trust/private/release-keys.ts'
import type { TrustState } from '../../../lib/core/trust/state/trust-state.ts'
import { toZ32, tryDecodeZ32 } from '../../../lib/core/trust/z32.ts'
import type { PrivateTeam } from '../cli/private-team.ts'
import { nodePair } from './statements.ts'
import { loopback } from '../cli/in-process-cli.ts'
import { channelPair, limitToChannel } from '../../../lib/core/trust/private/channel-boxes.ts'
import { openValues } from '../../../lib/core/trust/private/variable-values.ts'
import { allChanges } from '../../../lib/core/trust/state/variable-changes.ts'
import { encodeEntry } from '../../../lib/core/records/authority/signature-entries.ts'
import { encodeStatement } from '../../../lib/core/records/authority/statement.ts'
import { roleMembers } from '../../../lib/core/trust/state/quorum.ts'
import { createDraft } from '../../../lib/publisher/drafts/request.ts'
import { AccessNode, currentCode, type NodeCode } from './access-nodes.ts'

const slots = 8
const channels = ['stable', 'staging']
const treeNodes = [...new Set(Array.from({ length: slots }, (_, slot) => pathTo(slot)).flat())]

interface Party {
  readonly name: string
  /** Every key that it has ever held or been able to derive, by public key. */
  readonly keys: Map<string, BoxPair>
  /** The pairs of a key and a record that it has tried. */
  readonly tried: Set<string>
  /** How many releases existed when it was removed; null while it is not. */
  outAt: number | null
}

interface Invite {
  readonly file: InviteFile
  readonly path: string
  /** The label of the enrol key with which it ends; null once a rotation has kept it. */
  signer: string | null
  used: number
  /** Whether its nodes may read only the variables of staging. */
  readonly isLimited: boolean
}

interface Machine extends Party {
  invite: Invite
  slotKeys: SlotKeys
  membership: Membership
  /** Whether every invite that it has had was limited to staging. */
  isLimited: boolean
  readonly channel: string
  /** What someone finds who takes it over, once it has erased the keys of other channels. */
  stolen: Party | null
}

export class AccessHistory {
  readonly log: string[] = []
  /** The situations that occurred, so that an empty history cannot pass. */
  readonly reached = new Set<string>()
  readonly #team: PrivateTeam
  readonly #random: SeededRandom
  readonly #versions: readonly NodeCode[]
  /** One of each version, which follows the whole history. */
  readonly #nodes: readonly AccessNode[]
  readonly #records = new Map<string, KeyRecord>()
  /** What each key finds in each record. Many parties hold the same keys. */
  readonly #opened = new Map<string, readonly BoxPair[]>()
  /** Releases and changes of variables, in their order. */
  readonly #releases: { readonly group: string; readonly isWarned: boolean }[] = []
  /** Separate, so that variables do not alter the other steps of a seed. */
  readonly #variablesRandom: SeededRandom
  readonly #machines: Machine[] = []
  readonly #signers: Party[] = []
  #invites: Invite[] = []
  /** The first one is also the only root and release key. */
  #enrollers = ['me']
  /** Keys that are deleted at the next rekey. */
  #rotated: string[] = []
  #isStale = false
  #count = 0
  #state!: TrustState

  constructor(team: PrivateTeam, seed: number, versions: readonly NodeCode[] = [currentCode]) {
    this.#versions = versions
    this.#nodes = versions.map((code) => new AccessNode(code))
    this.#team = team
    this.#random = new SeededRandom(seed)
    this.#variablesRandom = new SeededRandom(seed + 2 ** 30)
  }

  /** Throws if a rule is broken. */
  async play(length: number): Promise<void> {
    await this.#run('init', '--name', 'demo', '--solo', '--private', ...loopback)
    await this.#addSigner('me')
    const steps = {
      invite: () => this.#invite(),
      enrol: () => this.#enrol(),
      revoke: () => this.#revoke(),
      replace: () => this.#replace(),
      addEnroller: () => this.#addEnroller(),
      removeEnroller: () => this.#removeEnroller(),
      steal: () => this.#steal(),
      rotate: () => this.#rotate(),
      rekey: () => this.#rekey(),
      release: () => this.#release(),
      rollback: () => this.#publish('rollback'),
      promote: () => this.#promote()
    }
    type Name = keyof typeof steps
    const all = Object.keys(steps) as Name[]
    const mix: Name[] = [...all, ...all.filter(() => this.#random.next() < 0.5), 'enrol', 'release']
    const start: Name[] = ['invite', 'enrol', 'enrol', 'release']
    if (this.#random.next() < 0.5) start.push('addEnroller', 'revoke')
    const drawn = Array.from({ length }, () => this.#pick(mix)!)
    for (const name of [...start, ...drawn, 'release', 'rollback'] as const) {
      await steps[name]()
      if (!this.#isStale && this.#variablesRandom.next() < 0.3) await this.#setVariable()
      this.#check()
      await this.#checkNodes(this.#nodes)
    }
    await this.#checkNodes(this.#versions.map((code) => new AccessNode(code)))
  }

  async #invite(): Promise<Invite> {
    if (this.#isStale) await this.#rekey()
    const [signer, path] = [
      this.#pick(this.#enrollers)!,
      this.#team.file(`${this.#count++}.invite`)
    ]
    const isLimited = this.#variablesRandom.next() < 0.4
    const flags = ['--slots', String(slots), ...(isLimited ? ['--env', 'staging'] : [])]
    await this.#run('invite', ...flags, '-o', path, '--key', signer, '--alone')
    const file = decodeInviteFile(tryDecodeZ32(readFileSync(path, 'utf8'))!)
    const invite = { file, path, signer, used: 0, isLimited }
    this.#invites.push(invite)
    return invite
  }

  #enrol(): void {
    const invite = this.#pick(this.#invites.filter(({ used }) => used < slots))
    if (invite === undefined) return
    const party = newParty(`machine ${this.#count++}`)
    const channel = channels[this.#count % channels.length]!
    this.#machines.push({ ...party, channel, ...this.#claim(party, invite) })
  }

  #claim(party: Party, invite: Invite): Omit<Machine, keyof Party | 'channel'> {
    const slot = invite.used++
    const slotKeys = deriveSlotKeys(invite.file, slot)
    for (const seed of slotKeys.seeds) learn(party, boxPairFromSeed(seed))
    const options = { pair: nodePair(this.#count), slot, nowMs: Date.now() }
    this.log.push(`${party.name} claims ${invite.path}:${slot}`)
    const membership = decodeMembership(claimSlot(invite.file, this.#random, options))
    const isLimited = invite.isLimited && (party as Partial<Machine>).isLimited !== false
    return { invite, slotKeys, membership, isLimited, stolen: null }
  }

  async #revoke(): Promise<void> {
    const machine = this.#pick(this.#members())
    if (machine === undefined) return
    await this.#revokeAs(`${machine.invite.path}:${machine.slotKeys.slot}`)
    machine.outAt = this.#releases.length
    this.reached.add('revoked')
  }

  async #revokeAs(...targets: string[]): Promise<void> {
    if (this.#isStale) await this.#rekey()
    await this.#run('revoke', ...targets, '--key', this.#pick(this.#enrollers)!, '--alone')
  }

  /** Moves every member to new invites, and revokes the old ones. */
  async #replace(): Promise<void> {
    const old = this.#invites
    this.#invites = []
    let next = await this.#invite()
    for (const machine of this.#members()) {
      if (next.used === slots) next = await this.#invite()
      Object.assign(machine, this.#claim(machine, next))
    }
    if (old.length > 0) await this.#revokeAs(...old.map(({ path }) => path))
  }

  async #addEnroller(): Promise<void> {
    if (this.#isStale) await this.#rekey()
    const label = await this.#newKey()
    await this.#changeTrust(['propose', '--add', `enrol=file:${label}.card`], [])
    await this.#rekey()
    this.#enrollers.push(label)
  }

  async #removeEnroller(): Promise<void> {
    const label = this.#pick(this.#enrollers.slice(1))
    if (label === undefined) return
    if (this.#isStale) await this.#rekey()
    const said = await this.#remove(label)
    for (const machine of this.#members().filter(({ invite }) => invite.signer === label)) {
      check(/until they join with a new invite/.test(said), 'nothing said that an invite ends')
      machine.outAt = this.#releases.length
    }
    this.#invites = this.#invites.filter(({ signer }) => signer !== label)
    this.reached.add('enroller removed')
  }

  /** A thief revokes a member, and the removal of the stolen key undoes that. */
  async #steal(): Promise<void> {
    const machine = this.#pick(this.#members())
    if (machine === undefined) return
    await this.#addEnroller()
    const label = this.#enrollers.at(-1)!
    const target = `${machine.invite.path}:${machine.slotKeys.slot}`
    await this.#run('revoke', target, '--key', label, '--alone')
    await this.#syncNodes()
    await this.#remove(label, '--drop-revocations')
    await this.#rekey()
    this.reached.add('stolen enrol key')
  }

  /** In one step or with files. The key then backdates the revocation of every invite. */
  async #remove(label: string, ...flags: string[]): Promise<string> {
    const { id: trustId, body } = this.#state.trust!
    const args = ['revoke', label, ...flags]
    if (flags.length === 0) this.#noteRevocationsOf(label)
    const said =
      this.#random.next() < 0.5
        ? await this.#run('trust', ...args, '-o', 'file:t.req', '--alone')
        : await this.#changeTrust(args, [])
    this.#isStale = true
    await this.#syncNodes()
    const key = await this.#unlock(label)
    const head = { trustVersion: body.version, trustId, issuedMs: body.issuedMs }
    for (const { file } of this.#invites) {
      const revoke = { head, invite: file.invite.invite, slots: [], ext: [] }
      const { statement } = createDraft(this.#state.network, { tag: 'revoke', revoke })
      const signature = await key.sign(statement.canonical)
      const entries = [encodeEntry({ key: key.key, signature, proof: null })]
      for (const node of this.#nodes) await node.receive(encodeStatement({ ...statement, entries }))
    }
    this.#enrollers = this.#enrollers.filter((other) => other !== label)
    this.#deleteKey(label)
    this.#signer(label).outAt = this.#releases.length
    return said
  }

  #noteRevocationsOf(leaving: string): void {
    const { key } = roleMembers(this.#state.trust!.body, 'enrol').find(
      ({ label }) => label === leaving
    )!
    if (this.#state.revokes.some(({ signers }) => signers.every((one) => equal(one, key))))
      this.reached.add('a revocation outlasts its key')
  }

  async #syncNodes(nodes = this.#nodes): Promise<void> {
    for (const node of nodes)
      check(await node.sync(this.#state), `the ${node.name} node does not reach the same digest`)
  }

  async #checkNodes(nodes: readonly AccessNode[]): Promise<void> {
    await this.#syncNodes(nodes)
    for (const node of nodes) {
      for (const { name, outAt, membership } of this.#machines) {
        const isMember = node.accepts(membership)
        const text = `${name} ${isMember ? 'is still' : 'is not'} a member for the ${node.name} node`
        check(isMember === (outAt === null), text)
      }
      if (this.#random.next() < 0.15) node.restart()
    }
  }

  async #rotate(): Promise<void> {
    const [old = '', ...others] = this.#enrollers
    const label = await this.#newKey()
    const isPlanned = this.#random.next() < 0.4
    const args = ['rotate', '--drop', old, '--add', `file:${label}.card`]
    if (isPlanned) args.push('--planned')
    const isOneStep = !this.#isStale && this.#random.next() < 0.5
    const oneStep = ['trust', ...args, '-o', 'file:t.req', '--alone']
    this.#noteRevocationsOf(old)
    const said = isOneStep ? await this.#run(...oneStep) : await this.#changeTrust(args, [label])
    if (this.#invites.length > 0)
      check(/can read later releases/.test(said), 'nothing said that the old key still reads')
    if (!isPlanned) {
      this.#signer(old).outAt = this.#releases.length
      // Until a rekey, its home also has the keys that it has replaced, and so has a thief.
      for (const earlier of this.#rotated)
        for (const pair of this.#signer(earlier).keys.values()) learn(this.#signer(old), pair)
    }
    for (const invite of this.#invites) if (invite.signer === old) invite.signer = null
    this.#enrollers = [label, ...others]
    if (isOneStep) this.#deleteKey(old)
    else this.#rotated.push(old)
    if (isOneStep && said.includes('an enroller must run: ota-publish rekey'))
      await this.#run('rekey', '--key', others[0]!, '--alone')
    this.reached.add(isPlanned ? 'planned rotation' : 'rotation')
  }

  /** Returns what was printed before the first signature. */
  async #changeTrust(args: string[], added: string[]): Promise<string> {
    const said = await this.#run('trust', ...args, '-o', 'file:t.req')
    const jobs = [this.#enrollers[0]!, ...added].map((label) => ['file:t.req', label] as const)
    const releases = added.length > 0 ? this.#state.releases.map(({ id }) => toZ32(id)) : []
    const answers: string[] = []
    for (const [request, label] of [...jobs, ...releases.map((id) => [id, added[0]!] as const)]) {
      answers.push(`file:${this.#count++}.sig`)
      await this.#run('sign', request, '--key', label, '-o', answers.at(-1)!)
    }
    await this.#run('trust', 'commit', 'file:t.req', ...answers, '--alone')
    this.#isStale = true
    return said
  }

  async #rekey(): Promise<void> {
    const rekey = (label: string) => this.#run('rekey', '--key', label, '--alone')
    // A key that has an invite only from a removed enroller must not believe it, and says so.
    await rekey(this.#pick(this.#enrollers)!).catch(async (error: unknown) => {
      if (!String(error).includes('an earlier enroller runs')) throw error
      const earliest = this.#signers.find(({ name }) => this.#enrollers.includes(name))!
      await rekey(earliest.name)
    })
    for (const label of this.#rotated.splice(0)) this.#deleteKey(label)
    this.#isStale = false
  }

  async #release(...flags: string[]): Promise<void> {
    this.#team.writeSite(String(this.#count++), 1)
    await this.#publish('release', 'file:site', '--plan', 'fast', ...flags)
  }

  async #promote(): Promise<void> {
    await this.#release('--channel', 'staging')
    if (this.#random.next() < 0.5) await this.#revoke()
    const staged = this.#state.releases.find(({ body }) => body.channel === 'staging')!
    await this.#publish('promote', toZ32(staged.id), '--plan', 'fast')
  }

  async #publish(command: string, ...args: string[]): Promise<void> {
    if (command === 'rollback') {
      const [, earlier] = this.#state.releases.filter(({ body }) => body.channel === 'stable')
      if (earlier === undefined) return
      args.push('--to', toZ32(earlier.id), '--force')
    }
    const known = new Set(this.#state.releases.map(({ id }) => toHex(id)))
    const publish = () => this.#run(command, ...args, '--key', this.#enrollers[0]!, '--alone')
    // Before a rekey, a release may be refused, but one that is accepted must be safe.
    const said = await publish().catch(async (error: unknown) => {
      if (!this.#isStale || !String(error).includes('STALE_KEYS')) throw error
      await this.#rekey()
      return await publish()
    })
    const { body } = this.#state.releases.find(({ id }) => !known.has(toHex(id)))!
    const isWarned = /removed key .* until you replace invite/.test(said)
    const group = toHex(envelopeOf(body)!.group)
    this.#releases.push({ group, isWarned })
    const removed = this.#signers.filter(({ outAt }) => outAt !== null)
    if (isWarned)
      check(
        removed.some((party) => this.#opens(party, group)),
        'a needless warning'
      )
    if (removed.length > 0) this.reached.add(isWarned ? 'warned' : 'safe after a removal')
    this.reached.add(command)
  }

  async #setVariable(): Promise<void> {
    const channel = channels[Math.floor(2 * this.#variablesRandom.next())]!
    const known = new Set(allChanges(this.#state).map(({ id }) => toHex(id)))
    writeFileSync(this.#team.file('value'), `value of ${channel}`)
    const flags = [
      '--channel',
      channel,
      '--key',
      this.#enrollers[0]!,
      '--alone',
      '-o',
      'file:e.req'
    ]
    const said = await this.#run('env', 'set', `V${known.size}`, 'file:value', ...flags)
    const { body } = allChanges(this.#state).find(({ id }) => !known.has(toHex(id)))!
    const isWarned = /removed key .* until you replace invite/.test(said)
    this.#releases.push({ group: toHex(body.group), isWarned })
    this.reached.add('variables')
  }

  /** As its daemon does at each change of the statements. */
  #eraseOtherKeys(machine: Machine): void {
    const keys = limitToChannel(this.#state, machine.slotKeys, machine.channel)
    if (keys === null) return
    machine.slotKeys = keys
    machine.stolen = newParty(`the thief of ${machine.name}`)
    for (const seed of [...keys.seeds, ...keys.channelSecrets])
      learn(machine.stolen, boxPairFromSeed(seed))
  }

  /**
   * A member reads its own channel, and no key that it keeps opens another. With a limited invite,
   * neither does a key that it has ever had. A node of any version reads with all of a slot's keys.
   */
  #checkVariables(machine: Machine, view: TrustState): void {
    const { name, invite, slotKeys, stolen } = machine
    check(invite.isLimited || stolen !== null || this.#isStale, `${name} keeps every channel's key`)
    for (const { body } of allChanges(this.#state)) {
      const isBarred = body.channel !== 'staging' && invite.isLimited
      const isErased = stolen !== null && body.channel !== machine.channel
      const expected = isBarred ? null : `value of ${body.channel}`
      const value = openValues(view, body, slotKeys)?.[0] ?? null
      check(value === (isErased ? null : expected), `${name} reads ${value}`)
      for (const code of this.#versions) {
        const read = code.openValues(view, body, deriveSlotKeys(invite.file, slotKeys.slot))
        check((read?.[0] ?? null) === expected, `a ${code.name} node reads ${read?.[0]}`)
      }
      if (isErased) {
        check(!this.#opens(stolen, toHex(body.channelKey)), `${stolen.name} reads ${body.channel}`)
        this.reached.add('erased keys')
      }
      if (!isBarred || !machine.isLimited) continue
      check(!this.#opens(machine, toHex(body.channelKey)), `${machine.name} has the key of stable`)
      this.reached.add('limited invite')
    }
  }

  #check(): void {
    const state = this.#state
    const made = this.log.filter((line) => line.startsWith('env set')).length
    check(allChanges(state).length === made, 'a change of variables has lost its quorum')
    for (const party of [...this.#signers, ...this.#machines]) {
      const later = party.outAt === null ? [] : this.#releases.slice(party.outAt)
      // A warning excuses a removed signer, and never a machine.
      const barred = later.filter(({ isWarned }) => !isWarned || 'slotKeys' in party)
      const opened = barred.some(({ group }) => this.#opens(party, group))
      check(
        !opened,
        `${party.name} opens a release or a value that was published after its removal`
      )
    }
    // A new machine receives only the statements that are in force.
    const held = new Map([...state.held].filter(([, { status }]) => status.tag === 'admitted'))
    for (const machine of this.#machines) {
      if (machine.outAt === null) this.#eraseOtherKeys(machine)
      const { name, outAt, membership, slotKeys } = machine
      const isMember = verifyMembership(state, membership, Date.now()).tag === 'member'
      check(isMember === (outAt === null), `${name} ${isMember ? 'is still' : 'is not'} a member`)
      if (outAt !== null) continue
      const view = this.#isStale ? state : { ...state, held }
      const reads = state.releases.every(({ body }) => openRelease(view, body, slotKeys) !== null)
      check(reads, `${name} cannot open a release`)
      this.#checkVariables(machine, view)
    }
    for (const label of this.#isStale ? [] : this.#enrollers) {
      const groups = state.releases.map(({ body }) => toHex(envelopeOf(body)!.group))
      const reads = groups.every((group) => this.#opens(this.#signer(label), group))
      check(reads, `${label} cannot open a release`)
    }
  }

  /** Tries each of the party's keys on each box of each record that was ever published. */
  #opens(party: Party, group: string): boolean {
    for (const [name, pair] of party.keys) {
      for (const [digest, record] of this.#records) {
        if (party.tried.has(name + digest)) continue
        party.tried.add(name + digest)
        const found = this.#opened.get(name + digest) ?? keysIn(record, pair)
        this.#opened.set(name + digest, found)
        for (const key of found) learn(party, key)
      }
    }
    return party.keys.has(group)
  }

  async #newKey(): Promise<string> {
    const label = `key${this.#count++}`
    await this.#run('keys', 'new', '--label', label, '-o', `file:${label}.card`)
    await this.#addSigner(label)
    return label
  }

  async #addSigner(label: string): Promise<void> {
    const key = await this.#unlock(label)
    const party = newParty(label)
    learn(party, await readerPairOf(this.#state.trust!.body, key))
    this.#signers.push(party)
  }

  async #unlock(label: string) {
    const { home, passphrase } = this.#team.person('a')
    return await unlockKey(openContext(home, {}), label, fromText(passphrase))
  }

  #deleteKey(label: string): void {
    rmSync(join(this.#team.person('a').home, 'keys', `${label}.key`))
  }

  /** Returns the warnings. */
  async #run(...args: string[]): Promise<string> {
    this.log.push(args.join(' '))
    const { exit, stdout, stderr } = await this.#team.run('a', ...args, '-y', '--json')
    if (exit !== 0) throw new Error(`${stderr}${stdout}`)
    const publisher = openContext(this.#team.person('a').home, {})
    this.#state = (await requireAuthority(publisher)).trustState
    for (const { digest, read } of heldRecords(this.#state))
      this.#records.set(toHex(digest), read()!)
    return stderr
  }

  #members(): readonly Machine[] {
    return this.#machines.filter(({ outAt }) => outAt === null)
  }

  #signer(label: string): Party {
    return this.#signers.find(({ name }) => name === label)!
  }

  #pick<T>(values: readonly T[]): T | undefined {
    return values[Math.floor(this.#random.next() * values.length)]
  }
}

/** The keys that one key opens in a record, or that follow from what it opens. */
function keysIn(record: KeyRecord, pair: BoxPair): readonly BoxPair[] {
  const open = (bytes: Bytes, nonce: number) => split(openBox(bytes, nonce, record.sender, pair))
  const boxes = [
    ...record.signers.map(({ box }) => box),
    ...record.invites.flatMap((entry) => entry.boxes)
  ]
  const { signers = [], invites = [] } = channelKeysOf(record) ?? {}
  const secrets = [...signers, ...invites].flatMap(({ box }) => open(box, 3))
  const trees = record.enrollers.flatMap(({ box }) => open(box, 1))
  const seeds = [
    ...secrets,
    ...boxes.flatMap((box) => open(box, 0)),
    ...open(record.earlier, 2),
    ...trees.flatMap((tree) => treeNodes.map((node) => nodeSeed(tree, node)))
  ]
  return [
    ...seeds.map((seed) => boxPairFromSeed(seed)),
    ...secrets.flatMap((secret) => channels.map((channel) => channelPair(secret, channel)))
  ]
}

function newParty(name: string): Party {
  return { name, keys: new Map(), tried: new Set(), outAt: null }
}

function learn({ keys }: Party, pair: BoxPair): void {
  if (!keys.has(toHex(pair.key))) keys.set(toHex(pair.key), pair)
}

function check(holds: boolean, violation: string): void {
  if (!holds) throw new Error(violation)
}
