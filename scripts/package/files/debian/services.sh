#!/bin/sh
set -e

# The services that `ota-node setup` or `install` wrote for this package, and not for a copy from npm.
services() {
  [ -d /run/systemd/system ] || return 0
  for file in /etc/systemd/system/ota-node@*.service /etc/systemd/system/ota-monitor@*.service; do
    if grep -qs '^ExecStart=/usr/lib/upswell/' "$file"; then echo "${file##*/}"; fi
  done
}

sockets_of() {
  for file in "/etc/systemd/system/${1%.service}"_*.socket; do
    if [ -e "$file" ]; then echo "${file##*/}"; fi
  done
}

