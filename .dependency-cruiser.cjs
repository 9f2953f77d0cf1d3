// Import rules, checked on the compiled code by `npm run lint`. lib/README.md describes the modules.

/** Lowest layer first. A module may import from lower layers only. */
const layers = [
  ['base'],
  ['records'],
  ['trust'],
  ['evidence'],
  ['rollout', 'cutover', 'authority', 'artifact'],
  ['feed', 'gossip', 'control'],
  ['host/system'],
  ['host/sandbox'],
  ['host/container'],
  ['host/workers', 'host/launcher'],
  ['builder'],
  ['deploy'],
  ['config'],
  ['replica'],
  ['node', 'subscribe'],
  ['sim', 'offline', 'updater'],
  ['publish'],
  ['daemon', 'dashboard'],
  ['cli/shared'],
  ['cli/node', 'cli/publish']
]

/** The parts of `deploy`, lowest first. The files at its top assemble all but `runners`. */
const deployLayers = [
  ['home'],
  ['spec'],
  ['requirements', 'health', 'snapshot'],
  ['diagnostics'],
  ['state'],
  ['shadow'],
  ['runner'],
  ['trees', 'supervisor'],
  ['install'],
  ['measure', 'host-faults', 'repair'],
  ['runners']
].map((layer) => layer.map((part) => `deploy/${part}`))

/** Packages that only one module may import, so that an upgrade of them affects one place. */
const packageOwners = {
  base: ['b4a', 'ready-resource', 'safety-catch'],
  records: ['compact-encoding'],
  trust: ['sodium-native', 'z32'],
  feed: ['hypercore', 'corestore'],
  gossip: ['hyperswarm', 'hyperdht', 'protomux', '@hyperswarm/secret-stream']
}

const inModules = (...modules) => `^dist/lib/(${modules.join('|')})/`
const forbid = (name, from, to) => ({ name, severity: 'error', from, to })

/** Within `scope`, each module may import only from itself and from lower layers. */
const layerRules = (ordered, scope) =>
  ordered.flatMap((layer, index) =>
    layer.map((name) =>
      forbid(
        `layer-of-${name}`,
        { path: inModules(name) },
        { path: scope, pathNot: inModules(name, ...ordered.slice(0, index).flat()) }
      )
    )
  )

module.exports = {
  forbidden: [
    forbid('no-cycles', {}, { circular: true }),
    ...layerRules(layers, '^dist/'),
    ...layerRules(deployLayers, inModules('deploy')),
    forbid(
      'deploy-part-has-a-layer',
      { path: '^dist/lib/deploy/.+/', pathNot: inModules(...deployLayers.flat()) },
      {}
    ),
    forbid(
      'deploy-knows-no-runner',
      { path: inModules('deploy'), pathNot: inModules('deploy/runners') },
      { path: inModules('deploy/runners', 'host/container') }
    ),
    forbid(
      'runners-are-reached-through-the-registry',
      { pathNot: inModules('deploy/runners') },
      { path: inModules('deploy/runners/[^/]+') }
    ),
    forbid(
      'runners-are-independent',
      { path: '^dist/lib/deploy/runners/([^/]+)/' },
      { path: inModules('deploy/runners'), pathNot: inModules('deploy/runners/$1') }
    ),
    forbid(
      'module-has-a-layer',
      { path: '^dist/lib/.+/', pathNot: inModules('app', 'cli', ...layers.flat()) },
      {}
    ),
    ...Object.entries(packageOwners).map(([owner, packages]) =>
      forbid(
        `packages-of-${owner}`,
        { path: '^dist/', pathNot: inModules(owner) },
        { path: `^node_modules/(${packages.join('|')})/` }
      )
    ),
    forbid(
      'decision-logic-has-no-io',
      { path: inModules('node', 'sim') },
      { path: inModules('feed', 'gossip', 'control', 'host', 'builder', 'deploy', 'config') }
    ),
    forbid(
      'app-is-standalone',
      { path: inModules('app') },
      { pathNot: inModules('app'), dependencyTypesNot: ['core'] }
    ),
    // The launcher outlives daemons, so it must stay small.
    forbid(
      'launcher-stays-small',
      { path: inModules('host/launcher') },
      {
        pathNot: [inModules('base', 'records', 'cutover', 'host'), 'fs-native-extensions'],
        dependencyTypesNot: ['core']
      }
    ),
    // The jail mounts no package except koffi.
    forbid(
      'jail-scripts-load-no-packages',
      {
        path: ['dist/lib/deploy/shadow/jail-main.js', 'dist/lib/host/sandbox/egress/probe-main.js']
      },
      { path: '^node_modules/', pathNot: '^node_modules/koffi/', reachable: true }
    ),
    forbid(
      'page-runs-in-a-browser',
      { path: inModules('dashboard/page') },
      { pathNot: [inModules('dashboard/page'), '^node_modules/(preact|uplot)/'] }
    ),
    forbid('bin-imports-only-cli', { path: '^dist/bin/' }, { pathNot: inModules('cli') })
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: '\\.(d\\.ts|bundle\\.mjs)$',
    skipAnalysisNotInRules: true,
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default']
    }
  }
}
