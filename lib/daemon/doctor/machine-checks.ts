/** The `doctor` checks of the machine and home, as pure functions of the gathered facts. */
import { relative } from 'node:path'
import { toText } from '../../core/base/bytes.ts'
import { orNull } from '../../core/base/errors.ts'
import { shellQuote } from '../../core/base/shell.ts'
import type { Disk } from '../../core/base/ports.ts'
import { finding, type Finding } from '../../host/deploy/diagnostics/finding.ts'
import { replacedNodeText } from '../../host/system/proc.ts'
import type { MachineFacts, PathPermissions } from './inspect-machine.ts'

/** The operator's policy. A missing capability fails the check if it is set to `require`. */
export interface DoctorPolicy {
  readonly shadow: 'off' | 'prefer' | 'require'
  readonly phoneHome: 'off' | 'prefer' | 'require'
  /** `[app] user`. */
  readonly user: string | null
}

const recommendedOpenFiles = 4_096
const minOpenFiles = 1_024

/** Returns the findings in a fixed order. */
export function diagnoseMachine(facts: MachineFacts, policy: DoctorPolicy): readonly Finding[] {
  const { runners = [] } = facts
  const general = [
    checkPermissions(facts),
    checkSpace(facts),
    checkJail(facts, policy),
    checkEgress(facts, policy),
    checkSnapshot(facts),
    checkIsolation(facts, policy),
    checkLimits(facts),
    checkService(facts),
    checkOpenFiles(facts),
    checkRollback(facts)
  ]
  return [...general.filter(({ id }) => runners.every((other) => other.id !== id)), ...runners]
}

function checkPermissions({ modes, home, uid }: MachineFacts): Finding {
  const bad = modes
    .map((entry) => ({ entry, fault: permissionProblem(entry, uid) }))
    .find(({ fault }) => fault)
  if (bad === undefined) return finding('modes', 'ok', 'keys and folders have safe permissions')
  const name = relative(home, bad.entry.path) || 'the home'
  const mode = bad.entry.needs === 'own' ? 'go-rwx' : 'go-w'
  return finding(
    'modes',
    'fail',
    `${name} ${bad.fault}`,
    `run: chmod ${mode} ${shellQuote(bad.entry.path)}`
  )
}

function permissionProblem(
  { kind, mode, needs, uid }: PathPermissions,
  currentUid: number
): string | null {
  if (kind === 'link') return 'is a symlink, so its target cannot be trusted'
  if (uid !== currentUid && uid !== 0 && currentUid !== 0) return `belongs to user ${uid}`
  if (needs === 'own' && (mode & 0o077) !== 0)
    return `is accessible to others (${mode.toString(8)})`
  return (mode & 0o022) === 0 ? null : `is writable by others (${mode.toString(8)})`
}

function checkSpace({ space: { freeBytes, needBytes }, home }: MachineFacts): Finding {
  const text = `${megabytes(freeBytes)} free, the next install needs about ${megabytes(needBytes)}`
  if (freeBytes >= 2 * needBytes) return finding('space', 'ok', text)
  const state = freeBytes >= needBytes ? 'warn' : 'fail'
  return finding('space', state, text, `free up space on the disk of ${home}`)
}

function megabytes(bytes: number): string {
  return `${Math.ceil(bytes / 1_000_000)} MB`
}

function checkJail({ capabilities: { jail, why } }: MachineFacts, policy: DoctorPolicy): Finding {
  if (jail !== null)
    return finding('jail', 'ok', `new versions are tested in a jail (${jail.kind})`)
  const text = `no jail: ${why === '' ? 'not supported on this machine' : why}`
  if (policy.shadow === 'off') return finding('jail', 'ok', `${text}; shadow is off`)
  const next = 'allow user namespaces, or install bubblewrap and util-linux'
  return finding('jail', policy.shadow === 'require' ? 'fail' : 'warn', text, next)
}

function checkEgress({ capabilities: { has } }: MachineFacts, policy: DoctorPolicy): Finding {
  if (has['netwatch-full']) {
    return finding('egress', 'ok', 'outbound connections of a new version are identified')
  }
  const next = 'allow network namespaces and packet sockets in them'
  if (has['netwatch-count']) {
    return finding(
      'egress',
      'warn',
      'outbound connections of a new version are counted, but not identified',
      next
    )
  }
  if (policy.phoneHome === 'off') return finding('egress', 'ok', 'not checked: phoneHome is off')
  const state = policy.phoneHome === 'require' ? 'fail' : 'warn'
  return finding('egress', state, 'outbound connections of a new version cannot be monitored', next)
}

function checkSnapshot({ capabilities: { has } }: MachineFacts): Finding {
  if (has.reflink) return finding('snapshot', 'ok', 'state snapshots share blocks (reflink)')
  if (has['overlay-userns']) {
    return finding('snapshot', 'ok', 'state snapshots use a layered mount (overlay)')
  }
  const next = 'put the home on XFS or btrfs, which support reflinks'
  return finding(
    'snapshot',
    'warn',
    'state snapshots are full copies, costing time and space',
    next
  )
}

function checkIsolation({ confinement }: MachineFacts, { user }: DoctorPolicy): Finding {
  if (user !== null && confinement.isRoot) {
    const privilegeNote = confinement.setpriv === null ? '' : ', and cannot gain privileges'
    return finding('isolation', 'ok', `the app runs as ${user}${privilegeNote}`)
  }
  const text = 'isolation: none, the app is the same user as the daemon and can read its keys'
  const next = confinement.isRoot
    ? 'set [app] user to a dedicated user: useradd --system --no-create-home NAME'
    : 'run the launcher as root and set [app] user'
  return finding('isolation', 'warn', text, next)
}

function checkLimits({ confinement, hasCgroup }: MachineFacts): Finding {
  if (hasCgroup) return finding('limits', 'ok', 'limits are enforced by a control group')
  if (confinement.prlimit !== null) {
    const text = 'limits are enforced by prlimit: the memory limit is per process'
    return finding('limits', 'ok', text)
  }
  return finding('limits', 'warn', 'memory limits cannot be enforced', 'install util-linux')
}

function checkService({ systemd, launcherPid, runsReplacedNode }: MachineFacts): Finding {
  if (runsReplacedNode) {
    const restart =
      systemd.unit === null ? 'restart ota-node' : `run: systemctl restart ${systemd.unit}`
    return finding('service', 'warn', replacedNodeText, `when the app may stop, ${restart}`)
  }
  if (systemd.unit !== null) return finding('service', 'ok', `${systemd.unit} starts this home`)
  const launcherNote = launcherPid === null ? '' : `, process ${launcherPid} runs it`
  const text = `no service starts this home after a reboot${launcherNote}`
  const next = systemd.runs
    ? 'run: ota-node install'
    : 'systemd not found; run this at boot: ota-node run'
  return finding('service', 'warn', text, next)
}

function checkOpenFiles({ openFiles }: MachineFacts): Finding {
  if (openFiles === null) return finding('open-files', 'ok', 'no limit on open files')
  const text = `${openFiles} open files at most`
  if (openFiles >= recommendedOpenFiles) return finding('open-files', 'ok', text)
  const state = openFiles >= minOpenFiles ? 'warn' : 'fail'
  return finding(
    'open-files',
    state,
    text,
    'raise it: LimitNOFILE=1048576 in the unit, or ulimit -n'
  )
}

function checkRollback({ previous, running }: MachineFacts): Finding {
  if (running === null) return finding('way-back', 'ok', 'nothing is installed yet')
  if (previous === null) {
    return finding('way-back', 'ok', 'no previous version is kept')
  }
  const name = previous.release.slice(0, 8)
  if (previous.fault === null)
    return finding('way-back', 'ok', `the previous version, ${name}, can start`)
  const text = `the previous version, ${name}, cannot start: ${previous.fault}`
  return finding(
    'way-back',
    'fail',
    text,
    'fix this now: the running version cannot be rolled back'
  )
}

/** The files that start with the version of the data, on Linux and on macOS. */
const versionFiles = ['tzdata.zi', '+VERSION']
const versionBytes = 32

/** Finds nothing if either version is unknown. */
export async function checkZoneData(
  disk: Pick<Disk, 'readAt'>,
  folder = '/usr/share/zoneinfo',
  own = process.versions['tz']
): Promise<readonly Finding[]> {
  for (const name of versionFiles) {
    const start = await orNull(() => disk.readAt(`${folder}/${name}`, 0, versionBytes))
    const system = start && /^(?:# version )?(\d{4}[a-z]+)/.exec(toText(start))?.[1]
    if (!system || own === undefined) continue
    const subject = `Node's time zone data (${own})`
    if (own >= system) return [finding('zones', 'ok', `${subject} is not older than the system's`)]
    const text = `${subject} is older than the system's (${system}): schedules and maintenance windows are wrong in a zone whose rules have changed since`
    const next = 'upgrade Node, or the Upswell package that includes it, and restart the service'
    return [finding('zones', 'warn', text, next)]
  }
  return []
}
