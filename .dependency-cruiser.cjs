// Import rules, checked on the compiled code by `npm run lint`. lib/README.md describes the modules.

/** Lowest first. A layer imports only from those on earlier lines. */
const layers = [['core'], ['net', 'host'], ['daemon', 'publisher', 'library'], ['cli']]

/**
 * The same rule for the modules inside a layer. A module is a folder or a listed file. The other
 * files at a layer's top may import every module.
 */
const modules = {
  core: [
    ['base'],
    ['records'],
    ['trust', 'migrations'],
    ['evidence', 'blame'],
    ['grounds'],
    ['rollout', 'cutover', 'authority', 'artifact'],
    ['processes', 'variables'],
    ['problems']
  ],
  'core/rollout': [
    ['plan'],
    ['analysis', 'eras', 'gate'],
    ['state'],
    ['approval'],
    ['outcome'],
    ['progress'],
    ['eligibility'],
    ['reporting'],
    ['stages'],
    ['decide']
  ],
  net: [['dial'], ['feed', 'gossip', 'control'], ['replica'], ['offline']],
  host: [
    ['system'],
    ['sandbox'],
    ['container'],
    ['workers', 'launcher'],
    ['builder'],
    ['deploy'],
    ['config']
  ],
  'host/deploy': [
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
  ],
  daemon: [
    ['node'],
    ['identity'],
    ['context'],
    ['membership', 'processes', 'bundles', 'trust-dump'],
    ['status'],
    ['control', 'remote', 'systemd'],
    ['doctor', 'assembly'],
    ['self-update'],
    ['run']
  ],
  publisher: [
    ['context.js'],
    ['open-context.js', 'trust-store.js'],
    ['estimate', 'home', 'keys', 'signer', 'sim'],
    ['pack'],
    ['drafts', 'suggest'],
    ['evidence', 'image', 'members', 'private'],
    ['network', 'patches', 'variables'],
    ['fleet', 'remote', 'review', 'cosigning'],
    ['guards', 'release'],
    ['operations'],
    ['api', 'dashboard']
  ],
  library: [['subscribe', 'app'], ['updater'], ['bare']],
  cli: [['shared'], ['node', 'publish']]
}

/** Packages that only one module may import, so that an upgrade of them affects one place. */
const packageOwners = {
  'core/base': ['b4a', 'ready-resource', 'safety-catch'],
  'core/records': ['compact-encoding'],
  '(core/trust|library/bare)': ['sodium-native'],
  'core/trust': ['z32'],
  'net/feed': ['hypercore', 'corestore'],
  'net/gossip': ['hyperswarm', 'hyperdht', 'protomux', '@hyperswarm/secret-stream']
}

const prefixOf = (name) => (name.endsWith('.js') ? name : `${name}/`)
const inModules = (...names) => `^dist/lib/(${names.map(prefixOf).join('|')})`
const looseDaemonFile = '^dist/lib/daemon/[^/]+$'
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
    forbid('has-a-layer', { path: '^dist/lib/.+/', pathNot: inModules(...layers.flat()) }, {}),
    ...Object.entries(modules).flatMap(([parent, names]) => {
      const ordered = names.map((line) => line.map((name) => `${parent}/${name}`))
      const unlisted = { path: inModules(`${parent}/.+`), pathNot: inModules(...ordered.flat()) }
      return [
        ...layerRules(ordered, inModules(parent)),
        forbid(`listed-in-${parent}`, unlisted, {})
      ]
    }),
    // A file at the daemon's top would be outside the order.
    forbid('daemon-has-no-loose-files', { path: looseDaemonFile }, {}),
    forbid('loose-daemon-files-are-not-imported', {}, { path: looseDaemonFile }),
    forbid(
      'deploy-knows-no-runner',
      { path: inModules('host/deploy'), pathNot: inModules('host/deploy/runners') },
      { path: inModules('host/deploy/runners', 'host/container') }
    ),
    forbid(
      'runners-are-reached-through-the-registry',
      { pathNot: inModules('host/deploy/runners') },
      { path: inModules('host/deploy/runners/[^/]+') }
    ),
    forbid(
      'runners-are-independent',
      { path: '^dist/lib/host/deploy/runners/([^/]+)/' },
      { path: inModules('host/deploy/runners'), pathNot: inModules('host/deploy/runners/$1') }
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
      { path: '^dist/lib/(daemon/node|publisher/sim)/' },
      { path: '^dist/lib/', pathNot: inModules('core', 'net/replica', '$1') }
    ),
    forbid(
      'app-is-standalone',
      { path: inModules('library/app') },
      { pathNot: inModules('library/app'), dependencyTypesNot: ['core'] }
    ),
    // The launcher outlives daemons, so it must stay small.
    forbid(
      'launcher-stays-small',
      { path: inModules('host/launcher') },
      {
        pathNot: [inModules('core/(base|records|cutover)', 'host'), 'fs-native-extensions'],
        dependencyTypesNot: ['core']
      }
    ),
    // The jail mounts only these packages.
    forbid(
      'jail-scripts-load-only-mounted-packages',
      {
        path: [
          'dist/lib/host/deploy/shadow/jail-main.js',
          'dist/lib/host/sandbox/egress/probe-main.js'
        ]
      },
      { path: '^node_modules/', pathNot: '^node_modules/dns-packet/', reachable: true }
    ),
    forbid(
      'page-runs-in-a-browser',
      { path: inModules('publisher/dashboard/page') },
      { pathNot: [inModules('publisher/dashboard/page'), '^node_modules/(preact|uplot)/'] }
    ),
    forbid('bin-imports-only-cli', { path: '^dist/bin/' }, { pathNot: inModules('cli') })
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude:
      '\\.(d\\.ts|bundle\\.mjs|cjs)$|^dist/lib/(library/(network\\.|updater/))?bundle\\.js$|^dist/lib/app/',
    skipAnalysisNotInRules: true,
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default']
    }
  }
}
