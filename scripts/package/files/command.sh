#!/bin/sh
# Starts the command of this name on the bundled Node. The checks cover what would stop Node itself.
self=$(readlink -f "$0")
root=${self%/bin/*}

refuse() {
  printf 'error: %s\nhint: %s\n' "$1" "$2" >&2
  exit 2
}

machine=$(uname -m)
[ "$machine" = @MACHINE@ ] || [ -e @LOADER@ ] ||
  refuse "this build of Upswell is for @ARCH@, but the machine is $machine" \
    'install the build for this machine; there are builds for x64 and arm64'

systems='use Debian 12, Ubuntu 22.04, RHEL 9 or a newer system'
[ -e @LOADER@ ] && libc=$(getconf GNU_LIBC_VERSION 2>/dev/null) ||
  refuse 'Upswell needs a 64-bit glibc @GLIBC@ or newer, which this machine lacks (musl is not supported)' "$systems"
minor=${libc#glibc 2.}
[ "${minor%%.*}" -ge @GLIBC_MINOR@ ] ||
  refuse "Upswell needs glibc @GLIBC@ or newer, but this machine has $libc" "$systems"

# Without --, Node itself reads the file after any --env-file, even one that follows the script.
exec "$root/runtime/bin/node" -- "$root/dist/bin/${self##*/}.js" "$@"
