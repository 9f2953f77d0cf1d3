/** The rules of `ota.json` that involve several sections. */
import { namedPortVariable, portVariable } from './commands.ts'
import type { Field } from './field.ts'
import { commandsWithPlaceholders } from './hook-commands.ts'
import { listenVariables, listenVariablesIn } from './listen-variables.ts'
import type { OtaJson } from './types.ts'

type GetField = (key: keyof OtaJson) => Field

/** Checks that the sections of `ota.json` agree. Throws `BAD_TREE` at the section to change. */
export function checkCrossFieldRules(ota: OtaJson, get: GetField): void {
  checkWritable(ota, get('writable'))
  checkHandover(ota, get)
  checkSharedFolders(ota, get('handover'))
  checkState(ota, get)
  checkLevel(ota, get)
  checkParams(ota, get)
  checkImage(ota, get)
  checkProcessProbes(ota, get('processes'))
  if (ota.image !== undefined) return
  checkPortVariables(ota, get)
  checkListenPlaceholders(ota, get)
}

function checkListenPlaceholders(ota: OtaJson, get: GetField): void {
  const known = Object.keys(listenVariables(ota.listen.map(({ name }) => ({ name, address: '' }))))
  const used = listenVariablesIn(commandsWithPlaceholders(ota).flat())
  const unknown = used.find((name) => !known.includes(name))
  if (unknown === undefined) return
  const valid = known.map((name) => `\${${name}}`).join(' ')
  const hint = valid === '' ? 'add an entry with that name' : `its entries give: ${valid}`
  get('listen').fail(`has no entry for the placeholder \${${unknown}}`, hint)
}

function checkPortVariables({ env, listen, handover }: OtaJson, get: GetField): void {
  const taken = listen.find(({ name }) => env.has(namedPortVariable(name)))
  if (taken === undefined || handover.proxy === 'off') return
  const variable = namedPortVariable(taken.name)
  get('env').fail(`${variable} is reserved for the port of the listen entry "${taken.name}"`)
}

function checkImage(
  { image, level, listen, handover, state, persist, env }: OtaJson,
  get: GetField
): void {
  const hasFixedPort = listen.some(({ containerPort }) => containerPort !== undefined)
  if (image === undefined) {
    if (hasFixedPort) get('listen').fail('containerPort needs "image"')
    return
  }
  if (hasFixedPort && listen.some(({ containerPort }) => containerPort === undefined)) {
    get('listen').fail('containerPort is required on every entry if one has it')
  }
  const needsPort = listen.length > 0 && !hasFixedPort && (level === 0 || handover.proxy !== 'off')
  if (image.isolation && needsPort) {
    get('listen').fail(
      'an isolated container needs containerPort',
      'name the port that the app listens on'
    )
  }
  if (!image.isolation && listen.some(({ name }, index) => env.has(portVariable(name, index)))) {
    get('env').fail('PORT and PORT_NAME are set by the node, unless "image" has "isolated": true')
  }
  if (hasFixedPort && level > 0) get('level').fail('containerPort needs level 0')
  if (hasFixedPort && handover.proxy === 'off') {
    get('handover').fail('containerPort needs a proxy', 'set handover.proxy to "bytes" or "hold"')
  }
  if (persist !== undefined) {
    get('persist').fail('cannot be used with an image', 'list the folders in image.volumes')
  }
  if (image.volumes.length > 0 && state.class === 'none') {
    get('image').fail('volumes cannot be used with state of class none', 'use class "external"')
  }
}

function checkHandover({ handover, level, listen, state }: OtaJson, get: GetField): void {
  const { class: kind, proxy } = handover
  if (proxy !== 'off' && listen.length === 0) {
    get('handover').fail('proxy requires a listen entry')
  }
  if (proxy !== 'bytes' && listen.some((item) => item.proxyProtocol !== undefined)) {
    const hint = 'set handover.proxy to "bytes", or remove proxyProtocol from listen'
    get('handover').fail('proxyProtocol needs proxy "bytes"', hint)
  }
  if (proxy !== 'hold' && handover.trustedProxies !== undefined) {
    const hint = 'only "hold" changes headers: select it, or remove trustedProxies'
    get('handover').fail('trustedProxies needs proxy "hold"', hint)
  }
  if (kind !== 'overlap') return
  if (level === 0 && proxy === 'off') {
    const hint = 'set handover.proxy to "bytes", or class to "exclusive"'
    get('handover').fail('class overlap at level 0 needs a proxy', hint)
  }
  const hasNoLocalState = state.class === 'none' || state.class === 'external'
  if (!hasNoLocalState && !state.shared) {
    const hint = 'set state.shared if two versions may use it at once, or class to "exclusive"'
    get('handover').fail(
      `class overlap cannot be used with unshared state of class ${state.class}`,
      hint
    )
  }
}

function checkState({ state, migrate, check }: OtaJson, get: GetField): void {
  const isSnapshot = state.class === 'snapshot'
  if (isSnapshot && check === null) get('check').fail('is required for state of class snapshot')
  if (state.class === 'none' && migrate !== null)
    get('migrate').fail('there is no state to migrate')
  if (!isSnapshot && migrate !== null) {
    get('migrate').fail(`requires state of class snapshot, not ${state.class}`)
  }
  const needsMigration = state.from.some((schema) => schema !== state.schema)
  if (isSnapshot && needsMigration && migrate === null) {
    get('migrate').fail('is required because state.from lists other schemas')
  }
  if (state.from.some((schema) => schema > state.schema)) {
    get('state').fail('from must not list a schema above state.schema')
  }
  checkRollback(state, migrate, get)
  const both = state.retired.find((name) => state.kinds.has(name))
  if (both !== undefined) get('state').fail(`kind "${both}" is both kept and retired`)
  if (state.class === 'none' && state.kinds.size > 0) {
    get('state').fail('kinds cannot be used with class none')
  }
}

/** Only class `snapshot` rolls back state; the other classes roll back code alone. */
function checkRollback(state: OtaJson['state'], migrate: OtaJson['migrate'], get: GetField): void {
  if (state.downTo.length > 0 && (migrate?.down ?? null) === null) {
    get('migrate').fail('down is required because state.downTo is set')
  }
  if (state.downTo.some((schema) => schema >= state.schema)) {
    get('state').fail('downTo must list only schemas below state.schema')
  }
  if (state.lossOk && state.class !== 'snapshot') {
    get('state').fail('lossOk requires class snapshot')
  }
}

/** Features that use the control stream require level 2. */
function checkLevel({ level, health, responsibility, state }: OtaJson, get: GetField): void {
  if (level === 2) return
  if (health.watchdogMs > 0) get('health').fail('watchdog needs level 2')
  if (state.snapshot === 'freeze') get('state').fail('snapshot freeze needs level 2')
  if (responsibility.tag === 'app') get('level').fail('responsibility from the app needs level 2')
}

/** Changing a parameter without a full restart requires the control stream. */
function checkParams(ota: OtaJson, get: GetField): void {
  const { level, params, parts, processes = [] } = ota
  const words = [ota, ...processes].flatMap(({ start }) => start)
  if (params.size === 0 && words.some((argument) => argument.includes('{params}'))) {
    get('params').fail('is required because start uses {params}')
  }
  for (const [name, { restart }] of params) {
    if (restart === 'all') continue
    if (level < 2) get('params').fail(`${name}: restart other than "all" needs level 2`)
    const unknown =
      restart === 'nothing' ? undefined : restart.find((item) => !parts.includes(item))
    if (unknown !== undefined) get('params').fail(`${name}: "${unknown}" is not listed in parts`)
  }
}

/** The node cannot connect to a process in an isolated container. */
function checkProcessProbes({ image, processes: all = [] }: OtaJson, field: Field): void {
  const connecting = all.find(({ health }) => health && 'listen' in health.probe)
  if (image?.isolation === undefined || connecting === undefined) return
  field.fail(
    `the probe of "${connecting.name}" cannot reach a port of an isolated container`,
    'use a "command" probe, which runs inside the container'
  )
}

function checkWritable({ writable: paths = [], persist: kept }: OtaJson, field: Field): void {
  const { folders = [], files = [] } = kept ?? {}
  for (const [index, path] of paths.entries()) {
    const other = [...paths.slice(0, index), ...folders, ...files].find(
      (one) => `${path}/`.startsWith(`${one}/`) || one.startsWith(`${path}/`)
    )
    if (other === undefined) continue
    const hint = 'list each path once: data under "persist", and a cache under "writable"'
    field.fail(`"${path}" overlaps "${other}"`, hint)
  }
}

/** A name that leads to none of the app's data would leave the pause in place without a word. */
function checkSharedFolders({ handover, persist: kept }: OtaJson, field: Field): void {
  const unknown = handover.sharedFolders?.find(
    (path) => !/^[/{]/.test(path) && !kept?.folders.some((one) => `${path}/`.startsWith(`${one}/`))
  )
  if (unknown === undefined) return
  field.fail(
    `the shared folder "${unknown}" is not in persist.folders`,
    'list it there too, or name a folder elsewhere as in "{state}/uploads" or "/srv/uploads"'
  )
}
