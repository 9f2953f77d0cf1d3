[ "$1" = configure ] || exit 0

is_seeder() { grep -qs '^ExecStart=.* seed --home' "/etc/systemd/system/$1"; }

# Setup gives a seeder of an earlier version its user, and restarts it. It also enables the unit, so
# a disabled one is left alone. Without env -i, it would save the proxy variables of apt.
migrate_seeder() {
  is_seeder "$1" && ! grep -qs '^User=' "/etc/systemd/system/$1" || return 1
  systemctl is-enabled --quiet "$1" || return 1
  name=${1#ota-node@}
  env -i PATH="$PATH" ota-node setup --seed --service "${name%.service}"
}

for service in $(services); do
  if systemctl is-active --quiet "$service"; then
    if migrate_seeder "$service"; then continue; fi
    # Replaces the daemon. The launcher and the app keep running. Seeders and monitors restart.
    action=reload
    if is_seeder "$service" || [ "${service%@*}" = ota-monitor ]; then action=restart; fi
    deb-systemd-invoke "$action" "$service" || echo "$service still runs the previous version" >&2
  elif [ -z "$2" ] && systemctl is-enabled --quiet "$service"; then
    # Installed again after a removal. An upgrade leaves a stopped service stopped.
    if migrate_seeder "$service"; then continue; fi
    deb-systemd-invoke start $(sockets_of "$service") "$service" || echo "$service did not start" >&2
  fi
done
