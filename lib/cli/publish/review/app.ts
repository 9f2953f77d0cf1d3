/** What a release will run, according to its `ota.json` and parameters. */
import { escapeText } from '../../../core/base/format-text.ts'
import type { Difference } from '../../../publisher/diff.ts'
import type { ImageReview } from '../../../publisher/image/review.ts'
import type { ParamsReview } from '../../../publisher/params-review.ts'
import { listHooks, type ArtifactReview } from '../../../publisher/review.ts'
import type { Release } from '../../../core/records/authority/release.ts'
import { activateText, allowActivateFlag } from '../../../core/records/ota-json/activate-section.ts'
import { isDataRelease } from '../../../core/records/ota-json/data-release.ts'
import type { OtaJson } from '../../../core/records/ota-json/types.ts'
import { formatPolicyChange } from './policy.ts'
import { changeText, detail, main, warning, type Row } from './rows.ts'
import { missingPermissions } from '../../../core/records/image/isolation.ts'

export function appRows(review: ArtifactReview, kind: Release['kind']): readonly Row[] {
  const { otaJson, image, changes, params, stateFaults, isComparedOtaJson } = review
  if (otaJson === null) return []
  const { start, state, network, listen, env, requires, persist, assets = [] } = otaJson
  // After a comparison, the warnings show any change to these.
  const setting = isComparedOtaJson ? detail : main
  const list = (label: string, items: readonly string[], row = setting): readonly Row[] =>
    items.length === 0 ? [] : [row(label, items.map(escapeText).join(', '))]
  const ports = listen.map(({ host, port }) => `${escapeText(host)}:${port}`).join(', ')
  const command =
    (image?.settings.argv ?? start).map(escapeText).join(' ') +
    (ports === '' ? '' : `, serving ${ports}`)
  return [
    ...(isDataRelease(otaJson) ? dataRows(otaJson) : [main('runs', command)]),
    ...(image === null ? [] : [...imageRows(image), ...exposureRows(otaJson)]),
    ...listHooks(otaJson).map((hook, i) => main(i === 0 ? 'hooks' : '', escapeText(hook))),
    ...list(
      'env',
      [...env].map(([name, value]) => `${name}=${value}`)
    ),
    ...list('egress', network.expect),
    ...list('requires', [requires.node, ...requires.os, ...requires.arch].filter(Boolean)),
    ...(state.class === 'none' ? [] : [main('state', stateText(otaJson))]),
    ...list('persists', [...(persist?.folders ?? []), ...(persist?.files ?? [])]),
    ...list(
      'assets',
      assets.map(({ url, folder }) => `${folder} at ${url}/`)
    ),
    ...(params === null ? [] : paramsRows(params, kind === 'params' && otaJson.level === 2)),
    ...list('retires', state.retired),
    ...(state.lossOk ? [warning('a rollback may lose state')] : []),
    ...changes.filter(({ path }) => path !== 'version').map(otaJsonWarning),
    ...review.assetWarnings.map((text) => warning(escapeText(text))),
    ...stateFaults.map((text) =>
      warning(`nodes cannot upgrade from the last release: ${escapeText(text)}`)
    )
  ]
}

function imageRows({ settings, changes }: ImageReview): readonly Row[] {
  const { user, workdir, volumes, env } = settings
  const kept = volumes.length === 0 ? 'no volumes' : `volumes ${volumes.join(', ')}`
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`)
  return [
    main('image', escapeText(`a container as ${user || 'root'} in ${workdir}, with ${kept}`)),
    ...(variables.length === 0
      ? []
      : [(changes === null ? main : detail)('', escapeText(variables.join(', ')))]),
    ...(changes ?? []).map((change) => main('', changeText(change)))
  ]
}

function exposureRows({ image, listen }: OtaJson): readonly Row[] {
  if (!image?.isolation) {
    const exposure =
      listen[0]?.containerPort === undefined
        ? "shares the host's network: every port that it opens is open on the host, and it reaches"
        : 'reaches'
    const remedy =
      'to prevent that, set "isolated": true in "image", and list what it needs in "hostPorts"'
    return [
      warning(
        `the container ${exposure} every service on the host's loopback interface as a local client; ${remedy}`
      )
    ]
  }
  const { hostPorts } = image.isolation
  const ports = hostPorts.length === 0 ? 'no port' : `port ${hostPorts.join(', ')}`
  const needed = missingPermissions(image.isolation, [])
  const line = `allowContainer = ${escapeText(JSON.stringify(needed))}`
  return [
    main('', `it has its own network, and reaches ${ports} of the host's loopback interface`),
    ...(needed.length === 0
      ? []
      : [warning(`only nodes with ${line} under [app] run this container`)])
  ]
}

function dataRows({ activate, health }: OtaJson): readonly Row[] {
  if (activate === undefined) return [main('runs', 'nothing: this is a data release')]
  const user = activate.privileged ? "with the node's privileges, usually root" : 'as the app user'
  const flag = escapeText(allowActivateFlag(activateText(activate.run)))
  return [
    main('runs', `only its hooks: this is a data release, activated ${user}`),
    ...(activate.privileged ? [main('', `a node with an app user needs ${flag}`)] : []),
    ...(health.probe.tag === 'alive'
      ? [main('', 'it has no health probe, so nodes cannot tell if the service fails')]
      : [])
  ]
}

function otaJsonWarning(change: Difference): Row {
  const { path, from, to } = change
  if (path === 'name')
    return warning(`"${escapeText(to)}" replaces the app "${escapeText(from)}" on every node`)
  const named = { ...change, path: path.replace(/\.tag$/, '').replace(/\.initial$/, '.default') }
  const text = path.startsWith('env.') ? changeText(change) : changeText(formatPolicyChange(named))
  return warning(`ota.json ${text}`)
}

/** Only a level 2 app takes new values while it runs, and only from a `params` release. */
function paramsRows({ named, changes, restart }: ParamsReview, isLive: boolean): readonly Row[] {
  if (!named)
    return [main('params', 'not set: existing nodes keep theirs, new nodes use the defaults')]
  if (changes.length === 0) return [detail('params', 'as in the last release')]
  const parts = typeof restart === 'string' ? restart : restart.map(escapeText).join(', ')
  return [
    ...changes.map((change, i) => main(i === 0 ? 'params' : '', changeText(change))),
    main('', `these changes restart ${isLive && parts !== 'all' ? parts : 'the whole app'}`)
  ]
}

function stateText({ state, migrate }: OtaJson): string {
  const { schema, from, downTo } = state
  const parts = [`${state.class}, schema ${schema}`]
  if (from.length > 0) parts.push(`from ${from.join(' ')}`)
  if (downTo.length > 0) parts.push(`back to ${downTo.join(' ')}`)
  parts.push(migrate === null ? 'no migration program' : 'with a migration program')
  return parts.join(', ')
}
