/**
 * The seccomp profile of a container. It denies the parts of the kernel that a server has no use
 * for and that exploits often begin with, whether or not they also need a capability.
 */

const [EPERM, ENOSYS, EAFNOSUPPORT] = [1, 38, 97]

const denied = {
  namespaces: 'setns unshare',
  mounts:
    'fsconfig fsmount fsopen fspick mount mount_setattr move_mount open_tree open_tree_attr ' +
    'pivot_root umount umount2',
  // File handles reach files outside the container's root.
  handles: 'fanotify_init open_by_handle_at',
  kernelCode:
    'bpf delete_module finit_module init_module kexec_file_load kexec_load perf_event_open',
  // Keyrings are shared with the host's users of the same ID.
  keyrings: 'add_key keyctl request_key',
  clock: 'clock_settime settimeofday',
  machine: 'acct ioperm iopl quotactl quotactl_fd reboot swapoff swapon syslog vhangup',
  memory: 'migrate_pages move_pages process_madvise userfaultfd',
  otherProcesses: 'kcmp pidfd_getfd',
  obsolete: '_sysctl lookup_dcookie modify_ldt nfsservctl sysfs uselib ustat vm86 vm86old'
}

/** A filter cannot inspect what these do. Libraries fall back to other calls if they are absent. */
const absent = 'clone3 io_uring_enter io_uring_register io_uring_setup'

/** The `CLONE_NEW*` flags: mount, cgroup, UTS, IPC, user, PID and network. */
const namespaceFlags = [0x2_0000, ...[1, 2, 3, 4, 5, 6].map((shift) => 0x100_0000 << shift)]

/** Unix, IPv4, IPv6 and netlink. Any other family would make the kernel load rarely used code. */
const socketFamilies = [1, 2, 10, 16]

interface Condition {
  readonly index: number
  readonly op: string
  readonly value: number
  readonly valueTwo?: number
}

/** The `linux.seccomp` section of an OCI runtime configuration. Other ABIs are not allowed. */
export function seccompProfile(): object {
  const highest = Math.max(...socketFamilies)
  const otherFamilies = [...Array(highest).keys()].filter((id) => !socketFamilies.includes(id))
  return {
    defaultAction: 'SCMP_ACT_ALLOW',
    syscalls: [
      rule(Object.values(denied).join(' '), EPERM),
      rule(absent, ENOSYS),
      ...namespaceFlags.map((flag) =>
        rule('clone', EPERM, { index: 0, op: 'SCMP_CMP_MASKED_EQ', value: flag, valueTwo: flag })
      ),
      ...otherFamilies.map((value) =>
        rule('socket', EAFNOSUPPORT, { index: 0, op: 'SCMP_CMP_EQ', value })
      ),
      rule('socket', EAFNOSUPPORT, { index: 0, op: 'SCMP_CMP_GT', value: highest })
    ]
  }
}

function rule(names: string, errnoRet: number, ...args: readonly Condition[]): object {
  return { names: names.split(' '), action: 'SCMP_ACT_ERRNO', errnoRet, args }
}
