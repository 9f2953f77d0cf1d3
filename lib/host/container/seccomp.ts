/**
 * The seccomp allow list of a container: the system calls that act only on its own files, processes
 * and namespaces. Any other call, including one that Linux gains later, fails with `ENOSYS`, so that
 * libraries fall back. That covers `clone3` and io_uring, whose requests a filter cannot inspect.
 */

const [EPERM, ENOSYS, EAFNOSUPPORT] = [1, 38, 97]

const allowed = {
  files: `access chdir chmod chown chroot close close_range creat dup dup2 dup3 faccessat
    faccessat2 fchdir fchmod fchmodat fchmodat2 fchown fchownat fcntl flock fstat fstatfs futimesat
    getcwd getdents getdents64 lchown link linkat lstat mkdir mkdirat mknod mknodat
    name_to_handle_at newfstatat open openat openat2 readlink readlinkat rename renameat renameat2
    rmdir stat statfs statx symlink symlinkat umask unlink unlinkat utime utimensat utimes`,
  attributes: `getxattr lgetxattr fgetxattr setxattr lsetxattr fsetxattr listxattr llistxattr
    flistxattr removexattr lremovexattr fremovexattr`,
  content: `cachestat copy_file_range fadvise64 fallocate fdatasync fsync ftruncate io_cancel
    io_destroy io_getevents io_pgetevents io_setup io_submit ioctl lseek pipe pipe2 pread64 preadv
    preadv2 pwrite64 pwritev pwritev2 read readahead readv sendfile splice sync sync_file_range
    syncfs tee truncate vmsplice write writev`,
  events: `epoll_create epoll_create1 epoll_ctl epoll_pwait epoll_pwait2 epoll_wait eventfd
    eventfd2 futex futex_requeue futex_wait futex_waitv futex_wake get_robust_list
    inotify_add_watch inotify_init inotify_init1 inotify_rm_watch poll ppoll pselect6 select
    set_robust_list`,
  memory: `brk get_mempolicy madvise map_shadow_stack mbind membarrier memfd_create memfd_secret
    mincore mlock mlock2 mlockall mmap mprotect mremap mseal msync munlock munlockall munmap
    pkey_alloc pkey_free pkey_mprotect remap_file_pages set_mempolicy set_mempolicy_home_node`,
  processes: `arch_prctl execve execveat exit exit_group fork get_thread_area getpgid getpgrp
    getpid getppid getsid gettid pidfd_open prctl process_mrelease process_vm_readv
    process_vm_writev ptrace rseq set_thread_area set_tid_address setpgid setsid vfork wait4
    waitid`,
  scheduling: `getcpu getpriority getrlimit getrusage ioprio_get ioprio_set prlimit64
    sched_get_priority_max sched_get_priority_min sched_getaffinity sched_getattr sched_getparam
    sched_getscheduler sched_rr_get_interval sched_setaffinity sched_setattr sched_setparam
    sched_setscheduler sched_yield setpriority setrlimit`,
  credentials: `capget capset getegid geteuid getgid getgroups getresgid getresuid getuid
    landlock_add_rule landlock_create_ruleset landlock_restrict_self seccomp setfsgid setfsuid
    setgid setgroups setregid setresgid setresuid setreuid setuid`,
  signals: `kill pause pidfd_send_signal restart_syscall rt_sigaction rt_sigpending rt_sigprocmask
    rt_sigqueueinfo rt_sigreturn rt_sigsuspend rt_sigtimedwait rt_tgsigqueueinfo sigaltstack
    signalfd signalfd4 tgkill tkill`,
  time: `adjtimex alarm clock_adjtime clock_getres clock_gettime clock_nanosleep getitimer
    gettimeofday nanosleep setitimer time timer_create timer_delete timer_getoverrun timer_gettime
    timer_settime timerfd_create timerfd_gettime timerfd_settime times`,
  sockets: `accept accept4 bind connect getpeername getsockname getsockopt listen recvfrom recvmmsg
    recvmsg sendmmsg sendmsg sendto setsockopt shutdown socketpair`,
  ipc: `mq_getsetattr mq_notify mq_open mq_timedreceive mq_timedsend mq_unlink msgctl msgget msgrcv
    msgsnd semctl semget semop semtimedop shmat shmctl shmdt shmget`,
  system: `getrandom sysinfo uname`,
  only32Bit: `_llseek _newselect fadvise64_64 fcntl64 fstat64 fstatat64 fstatfs64 ftruncate64 ipc
    lstat64 mmap2 nice readdir recv send sendfile64 sigaction signal sigpending sigprocmask
    sigreturn sigsuspend stat64 statfs64 truncate64 ugetrlimit waitpid`,
  wideIds: `chown32 fchown32 getegid32 geteuid32 getgid32 getgroups32 getresgid32 getresuid32
    getuid32 lchown32 setfsgid32 setfsuid32 setgid32 setgroups32 setregid32 setresgid32 setresuid32
    setreuid32 setuid32`,
  wideTimes: `clock_adjtime64 clock_getres_time64 clock_gettime64 clock_nanosleep_time64
    futex_time64 io_pgetevents_time64 mq_timedreceive_time64 mq_timedsend_time64 ppoll_time64
    pselect6_time64 recvmmsg_time64 rt_sigtimedwait_time64 sched_rr_get_interval_time64
    semtimedop_time64 timer_gettime64 timer_settime64 timerfd_gettime64 timerfd_settime64
    utimensat_time64`,
  arm: `arm_fadvise64_64 arm_sync_file_range breakpoint cacheflush set_tls sync_file_range2`
}

/** These fail with `EPERM` unless the container has the capability. */
const privileged = {
  SYS_ADMIN: `fanotify_init fanotify_mark fsconfig fsmount fsopen fspick mount mount_setattr
    move_mount open_tree pivot_root quotactl quotactl_fd setdomainname sethostname setns umount
    umount2 unshare`,
  BPF: 'bpf',
  // File handles reach files outside the container's root.
  DAC_READ_SEARCH: 'open_by_handle_at',
  PERFMON: 'perf_event_open',
  SYS_BOOT: 'reboot',
  SYS_MODULE: 'delete_module finit_module init_module',
  SYS_NICE: 'migrate_pages move_pages',
  SYS_PACCT: 'acct',
  SYS_PTRACE: 'kcmp pidfd_getfd process_madvise',
  SYS_RAWIO: 'ioperm iopl',
  SYS_TIME: 'clock_settime clock_settime64 settimeofday stime',
  SYS_TTY_CONFIG: 'vhangup',
  SYSLOG: 'syslog'
}

/** Always `EPERM`. Keyrings are shared with the host's users of the same ID. */
const denied = 'add_key keyctl request_key kexec_file_load kexec_load swapoff swapon userfaultfd'

/** The `CLONE_NEW*` flags: mount, cgroup, UTS, IPC, user, PID and network. */
const namespaceFlags = [0x2_0000, ...[1, 2, 3, 4, 5, 6].map((shift) => 0x100_0000 << shift)]

/** Unix, IPv4, IPv6 and netlink. Any other family would make the kernel load rarely used code. */
const socketFamilies = [1, 2, 10, 16]
const packetFamily = 17

/** Linux as 64-bit or 32-bit, and a query. Others weaken memory protection. */
const personalities = [0, 8, 0xffff_ffff]

interface Condition {
  readonly index: number
  readonly op: string
  readonly value: number
  readonly valueTwo?: number
}

/**
 * The `linux.seccomp` section of an OCI runtime configuration. 32-bit x86 programs create sockets with
 * `socketcall`, which hides the family from a filter. So only an image that has some may do that.
 */
export function seccompProfile(capabilities: readonly string[], has32Bit: boolean): object {
  const architectures = process.arch === 'arm64' ? ['AARCH64', 'ARM'] : ['X86_64', 'X86', 'X32']
  return {
    defaultAction: 'SCMP_ACT_ERRNO',
    defaultErrnoRet: ENOSYS,
    architectures: architectures.map((name) => `SCMP_ARCH_${name}`),
    syscalls: [
      // First, so that it overrides the rules that libseccomp derives from those for socket calls.
      rule('socketcall', has32Bit ? null : EPERM),
      rule(Object.values(allowed).join(' '), null),
      rule(denied, EPERM),
      ...personalities.map((value) =>
        rule('personality', null, { index: 0, op: 'SCMP_CMP_EQ', value })
      ),
      ...Object.entries(privileged).map(([capability, names]) =>
        rule(names, capabilities.includes(capability) ? null : EPERM)
      ),
      ...(capabilities.includes('SYS_ADMIN') ? [rule('clone clone3', null)] : cloneRules()),
      ...socketRules([
        ...socketFamilies,
        ...(capabilities.includes('NET_RAW') ? [packetFamily] : [])
      ])
    ]
  }
}

function cloneRules(): readonly object[] {
  const masked = { index: 0, op: 'SCMP_CMP_MASKED_EQ' }
  const all = namespaceFlags.reduce((sum, flag) => sum | flag)
  return [
    rule('clone', null, { ...masked, value: all, valueTwo: 0 }),
    ...namespaceFlags.map((flag) =>
      rule('clone', EPERM, { ...masked, value: flag, valueTwo: flag })
    )
  ]
}

function socketRules(families: readonly number[]): readonly object[] {
  const highest = Math.max(...families)
  return [
    ...[...Array(highest + 1).keys()].map((value) =>
      rule('socket', families.includes(value) ? null : EAFNOSUPPORT, {
        index: 0,
        op: 'SCMP_CMP_EQ',
        value
      })
    ),
    rule('socket', EAFNOSUPPORT, { index: 0, op: 'SCMP_CMP_GT', value: highest })
  ]
}

/** Allows the calls if `errnoRet` is null. */
function rule(names: string, errnoRet: number | null, ...args: readonly Condition[]): object {
  const action =
    errnoRet === null ? { action: 'SCMP_ACT_ALLOW' } : { action: 'SCMP_ACT_ERRNO', errnoRet }
  return { names: names.split(/\s+/), ...action, args }
}
